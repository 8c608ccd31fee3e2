"""What the gateway is told, which speaks with the clients of one node."""

from dataclasses import dataclass
from typing import TypeAlias

from msgspec import UNSET, Struct, UnsetType

from messages.batch import Answered
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.message import Message, with_dataclass_fields
from messages.timer import Rang
from messages.wire import Answers


@dataclass(frozen=True, slots=True, kw_only=True)
class Connected(Message):
    """A client has come, from `address`; `connection` is a number that no other one of this process has had."""

    connection: int
    address: str


@with_dataclass_fields
class Received(Struct, frozen=True, kw_only=True):
    """A client has sent something, in whatever pieces; nothing, when it has read all of the much that it was sent."""

    connection: int
    data: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class Disconnected(Message):
    """A client has gone, or was lost.

    With `half_closed`, it has only closed its sending side, and may still read replies. The gateway then closes the
    connection, unless a second `Disconnected` comes first.
    """

    connection: int
    half_closed: bool | UnsetType = UNSET


@dataclass(frozen=True, slots=True, kw_only=True)
class Traffic(Message):
    """What clients have done, in order; `at` is after the last of it."""

    events: tuple[Connected | Received | Disconnected, ...]
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Serving(Message):
    """`leader` leads `term`, and this node has applied all that was committed in older ones.

    What was asked of older leaders, and has not been settled by now, has not happened, and never will. Where
    `is_certain` is False, this node has taken a snapshot instead of some entries, and cannot know.
    """

    term: Term
    leader: NodeId
    is_certain: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderHeard(Message):
    """The leader that serves is heard again; or, where `leader` is None, it is not heard any more."""

    leader: NodeId | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Settled(Message):
    """Requests of this node's process that an entry of `term` says were done, and what they were answered."""

    term: Term
    answered: tuple[Answered, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Seen(Message):
    """What `Look` has found: an answer to each call; none at all, when only the leader can say."""

    connection: int
    answers: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Followed(Message):
    """What `Follow` is answered."""

    connection: int
    number: int
    answer: str


@dataclass(frozen=True, slots=True, kw_only=True)
class CommitIndexNeeded(Message):
    """The store holds a `Follow` until the gateway has got the leader's commit index."""

    connection: int
    number: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Published(Message):
    """Channels, and what was said in each, in the order of the log."""

    messages: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Skipped(Message):
    """A snapshot has taken the place of entries up to `last`: what was published in them is never heard here."""

    last: LogIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class UsersChanged(Message):
    """From now on, the cluster knows these users: the name of each, and what it may."""

    users: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfirmUsers(Message):
    """Confirm the users with the leader, for a backup's login, which arrived before `at`."""

    at: Instant


GatewayMessage: TypeAlias = (
    Traffic
    | ConfirmUsers
    | Serving
    | LeaderHeard
    | Settled
    | Answers
    | Seen
    | Followed
    | CommitIndexNeeded
    | Published
    | Skipped
    | UsersChanged
    | Rang
)
