"""What people are told when a node cannot be what it was started as."""


class ClusterError(Exception):
    """One sentence: what is wrong, where, and what to do."""
