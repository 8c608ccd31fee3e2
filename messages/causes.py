"""The causes of elections and leadership transfers. They explain them to operators; no decision depends on them."""

from enum import StrEnum
from typing import Annotated

from msgspec import Meta


class Cause(StrEnum):
    """The reason why a leader was replaced, or was to be replaced."""

    START = "start"
    """The candidate had known no leader since it started."""
    TIMEOUT = "timeout"
    """The leader was silent for the election timeout: it is down, frozen, overloaded or cut off."""
    CONNECTIONS_CLOSED = "connections_closed"
    """The leader's process ended, or its connections were reset."""
    NO_MAJORITY = "no_majority"
    """The leader stepped down because it got no replies from a majority (check-quorum)."""
    DISK_STALLED = "disk_stalled"
    """The leader stepped down because it could not write to its disk."""
    PAUSE = "pause"
    """The leader's process was paused or overloaded for an election timeout. The other nodes cannot see that, so the
    old leader reports it once it runs again. Give it more CPU, or raise `--election-timeout`.
    """
    OPERATOR = "operator"
    """The leader handed over for `typed-raft transfer`."""
    PRIORITY = "priority"
    """The leader handed over to a voter with a higher `--leader-priority`."""
    SHUTDOWN = "shutdown"
    """The leader handed over at a stop signal."""
    REMOVAL = "removal"
    """The leader handed over because it was removed."""
    INTEGRITY = "integrity"
    """The leader handed over because its data differs from that of the majority, or its files cannot be repaired."""
    TRANSFER = "transfer"
    """A leadership transfer whose cause was not given."""


WireCause = Annotated[str, Meta(max_length=32)]
"""A `Cause`, or one that a later release has added."""
