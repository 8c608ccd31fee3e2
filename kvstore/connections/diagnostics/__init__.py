"""Records of what one node's clients do: command statistics, the slow log, the ACL log, and the feed of MONITOR.

They live in memory, and only replies to clients depend on them.
"""
