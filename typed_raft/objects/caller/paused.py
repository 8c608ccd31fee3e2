"""The error of a command that has waited in vain for an import or undo. This module needs redis-py."""

from typed_raft.client.errors import UnavailableError
from typed_raft.objects.errors import ObjectError


class PausedError(ObjectError, UnavailableError):
    """A class stayed paused for the client's whole timeout. The command changed nothing, so a retry is safe."""
