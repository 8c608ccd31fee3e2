"""What the gateway is told, which speaks with the clients of one node."""

from typing import TypeAlias

from msgspec import UNSET, UnsetType

from messages.batch import Answered
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.message import Message
from messages.timer import Rang
from messages.wire import Answers


class Connected(Message, frozen=True, kw_only=True):
    """A client has come, from `address`; `connection` is a number that no other one of this process has had."""

    connection: int
    address: str


class Received(Message, frozen=True, kw_only=True):
    """A client has sent something, in whatever pieces; nothing, when it has read all of the much that it was sent."""

    connection: int
    data: bytes


class Disconnected(Message, frozen=True, kw_only=True):
    """A client has gone, or was lost.

    With `half_closed`, it has only closed its sending side, and may still read replies. The gateway then closes the
    connection, unless a second `Disconnected` comes first.
    """

    connection: int
    half_closed: bool | UnsetType = UNSET


class Traffic(Message, frozen=True, kw_only=True):
    """What clients have done, in order; `at` is after the last of it."""

    events: tuple[Connected | Received | Disconnected, ...]
    at: Instant


class Serving(Message, frozen=True, kw_only=True):
    """`leader` leads `term`, and this node has applied all that was committed in older ones.

    What was asked of older leaders, and has not been settled by now, has not happened, and never will. Where
    `is_certain` is False, this node has taken a snapshot instead of some entries, and cannot know.
    """

    term: Term
    leader: NodeId
    is_certain: bool


class LeaderHeard(Message, frozen=True, kw_only=True):
    """The leader that serves is heard again; or, where `leader` is None, it is not heard any more."""

    leader: NodeId | None


class Settled(Message, frozen=True, kw_only=True):
    """Requests of this node's process that an entry of `term` says were done, and what they were answered."""

    term: Term
    answered: tuple[Answered, ...]


class Seen(Message, frozen=True, kw_only=True):
    """What `Look` has found: an answer to each call; none at all, when only the leader can say."""

    connection: int
    answers: tuple[str, ...]


class Followed(Message, frozen=True, kw_only=True):
    """What `Follow` is answered."""

    connection: int
    number: int
    answer: str


class CommitIndexNeeded(Message, frozen=True, kw_only=True):
    """The store holds a `Follow` until the gateway has got the leader's commit index."""

    connection: int
    number: int


class Published(Message, frozen=True, kw_only=True):
    """Channels, and what was said in each, in the order of the log."""

    messages: tuple[tuple[str, str], ...]


class Skipped(Message, frozen=True, kw_only=True):
    """A snapshot has taken the place of entries up to `last`: what was published in them is never heard here."""

    last: LogIndex


class UsersChanged(Message, frozen=True, kw_only=True):
    """From now on, the cluster knows these users: the name of each, and what it may."""

    users: tuple[tuple[str, str], ...]


class ConfirmUsers(Message, frozen=True, kw_only=True):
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
