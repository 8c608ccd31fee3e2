"""What clients are told when a leader is lost before it has answered: what was done, or that nobody knows."""

from typing import Final

from kvstore.commands.table import may_change
from kvstore.gateway.pending import OpenRequest

UNKNOWN: Final = "UNKNOWN the leader was lost before it answered: this may have been done, or may still be"
LOST: Final = "UNKNOWN this was done, but its answer was lost with the leader"
UNREAD: Final = "UNAVAILABLE the answer was lost with the leader, and nothing was changed: ask again"
NOT_DONE: Final = "UNAVAILABLE no leader is heard here: nothing was done"


def lost(request: OpenRequest) -> str:
    """What to say when it was done, and nobody knows the answer."""
    return LOST if may_change(request.call) else UNREAD


def unknown(request: OpenRequest) -> str:
    """What to say when nobody knows whether the leader has done it."""
    return UNKNOWN if may_change(request.call) else UNREAD
