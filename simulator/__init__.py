"""The network and the clients that a replica is run and judged under; `typed-raft simulate --help` says how."""
