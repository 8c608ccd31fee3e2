"""The exception for failures of a node's start-up, configuration and connections that are shown to the operator."""


class ClusterError(Exception):
    """An error for the operator. Its message states what is wrong, where, and how to fix it."""


class InUseError(ClusterError):
    """Another process has the node's port or its data directory."""


class MustNotRunError(ClusterError):
    """The data directory belongs to a node that is removed, quarantined, diverged or a copy."""
