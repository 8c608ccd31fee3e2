"""The options, files and signals of `node.py`, the replica for simulators. A cluster's node is in `server`.

`environment` finds a Python with the required packages, `options` reads the command line and the `RAFT_*` variables,
`link` sends the hello, `persistence` opens the storage, `auditing` opens the audit trail, and `process` handles signals
and failures.
"""
