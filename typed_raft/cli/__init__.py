"""The subcommands of `typed-raft` that run and administer a cluster, one module each."""
