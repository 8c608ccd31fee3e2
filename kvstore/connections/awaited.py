"""The kinds of request whose reply a connection awaits before it starts another.

A connection awaits at most one (`ReplyQueue.awaited`). `Router` or `Dispatcher` enters the state when the request
starts, and `Dispatcher.answer` leaves it. Each state holds what is needed to handle the reply.
"""

from dataclasses import dataclass

from kvstore.connections.connection import Connection
from kvstore.connections.resumable import Run
from messages.kvstore.call import Call
from protocol.resp.parser import Request


@dataclass(slots=True)
class _Awaited:
    number: int
    """The position of the request."""


@dataclass(slots=True)
class Plain(_Awaited):
    """A request whose reply is passed on as it is."""


@dataclass(slots=True)
class Batch(_Awaited):
    """Pipelined simple commands. Those that the leader does not execute are queued again."""

    requests: list[Request]


@dataclass(slots=True)
class SessionBatch(_Awaited):
    """Several commands of a SESSION RUN. The reply shows how many were executed."""

    run: Run
    call: Call


@dataclass(slots=True)
class Watch(_Awaited):
    """WATCH. The reply has the versions of the keys."""

    arguments: tuple[str, ...]


@dataclass(slots=True)
class Exec(_Awaited):
    """A transaction that changes the connection's state to `after`, if it executes."""

    after: Connection
    is_in_run: bool
    """True if it is the command of a SESSION RUN, whose reply is an array around that of EXEC."""


@dataclass(slots=True)
class Sync(_Awaited):
    """SYNC, which ends the connection unless it fails."""


@dataclass(slots=True)
class Blocked(_Awaited):
    """A request that may wait without limit, and so delays no pushed message. It is in one of the three next states."""

    arguments: tuple[str, ...]


@dataclass(slots=True)
class BlockedOnKeys(Blocked):
    """A blocking command. For an XREAD with `$`, the leader first resolves the IDs, and the request is repeated."""

    had_caching: bool
    """True if CLIENT CACHING applied to it, and so applies to the repetition."""


@dataclass(slots=True)
class BlockedOnFeed(Blocked):
    """CHANGES or SESSION MESSAGES, which this node serves."""


@dataclass(slots=True)
class Unblocked(Blocked):
    """A blocked request that CLIENT UNBLOCK is ending. It may have been served all the same."""

    with_error: bool


Awaited = Plain | Batch | SessionBatch | Watch | Exec | Sync | BlockedOnKeys | BlockedOnFeed | Unblocked
