"""The listing of `typed-raft audit timeline`: all replicas' records as readable lines, in causal order."""
