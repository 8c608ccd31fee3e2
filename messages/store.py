"""What the store is told: it applies what is committed, and works out what clients ask while its node leads."""

from typing import Literal, TypeAlias

from messages.call import Call
from messages.ids import Instant, LogIndex
from messages.leadership import Confirmed, Leadership, Usable
from messages.message import Message
from messages.state_machine import StateMachineMessage
from messages.timer import Rang
from messages.wire import Forward


class TimeOfDay(Message, frozen=True, kw_only=True):
    """Cluster time at the monotonic time `at`, in milliseconds since 1970 (`serving.cluster_clock`)."""

    at: Instant
    unix_ms: int
    uncertainty_ms: int = 0
    """While the voters' clocks have not agreed yet, the true time may be up to this much later."""
    has_majority: bool = True
    """False until the clocks of a majority were compared: the time may be that of one wrong clock."""


class Forwarded(Message, frozen=True, kw_only=True):
    """Requests from a node, which may be this one, as they came at `at`."""

    forwards: tuple[Forward, ...]
    at: Instant


class Look(Message, frozen=True, kw_only=True):
    """Work out the calls of one connection on what is applied here, if that is the log up to `applied` at least.

    What is over by `unix_ms`, or by this node's clock at `at`, is for the leader to decide about.
    """

    connection: int
    calls: tuple[Call, ...]
    applied: LogIndex
    unix_ms: int
    at: Instant


class Follow(Message, frozen=True, kw_only=True):
    """Say what has changed behind the entry `since`, of keys that begin with `prefix`; None: from now on.

    Where there is nothing to say, and the client `waits`, say it when there is. The same request again, which waits no
    longer, is answered at once.
    """

    connection: int
    number: int
    db: int
    protocol: Literal[2, 3]
    since: LogIndex | None
    prefix: str
    waits: bool


StoreMessage: TypeAlias = (
    StateMachineMessage | Forwarded | Look | Follow | Leadership | Confirmed | Usable | TimeOfDay | Rang
)
