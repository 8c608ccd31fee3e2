"""Who belongs to the cluster: what an entry of the log says of it, and what is asked and told about changes of it."""

from dataclasses import dataclass, replace
from typing import Annotated, Literal, TypeAlias

from msgspec import UNSET, Meta, UnsetType

from messages.ids import Instant, LogIndex, NodeId, WireDisk, WireNodeId
from messages.message import Message
from messages.versions import FIRST

WireAddress: TypeAlias = Annotated[str, Meta(max_length=300)]

Standing: TypeAlias = Literal["voter", "newcomer", "learner"]
"""A newcomer has no vote before it has kept up with the leader for a while, a learner not before it is promoted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Member(Message):
    """One of those that the leader sends its log to. `disk` tells its directory from all others.

    Once it votes, the member that it `replaces` is removed.
    """

    node: WireNodeId
    disk: WireDisk = ""
    address: WireAddress = ""
    standing: Standing = "voter"
    replaces: WireNodeId | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration(Message):
    """All members, by their names (thesis §4.1); `next` is the number of who joins next, and is never given again.

    `version` is that of the data from here on (`messages.versions`): all members know it.
    """

    members: tuple[Member, ...]
    next: int
    version: int | UnsetType = UNSET


def version_of(configuration: Configuration) -> int:
    """At which version of the data a cluster is."""
    return FIRST if configuration.version is UNSET else configuration.version


def outdated(address: str, knows: int, version: int) -> str | None:
    """Why the node at `address` cannot belong to a cluster that is at `version`; None when it can."""
    if knows >= version:
        return None
    return f"{address} knows only version {knows} of the data, and the cluster is at {version}: update {address}"


def lagging(node: str, address: str, knows: int) -> str:
    """Why a cluster cannot use what is newest: this member `knows` no more, or has not said what; 0."""
    if knows:
        return f"node {node} at {address} knows only version {knows} of the data: update it"
    return f"node {node} at {address} cannot be asked which version of the data it knows: start or remove it"


def at_version(configuration: Configuration, version: int) -> Configuration:
    """The same members at `version`, or at their own if that is newer."""
    return configuration if version <= version_of(configuration) else replace(configuration, version=version)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplaceMembers(Message):
    """From now on `members` are all replicas of the cluster, the one that is told included."""

    members: tuple[NodeId, ...]
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Founded(Message):
    """This process begins with a configuration that is committed: that of the founding, or the latest that was known.

    Told before all else. From then on, entries of the log say who belongs to the cluster. None is taken that needs a
    newer version of the data than this replica `knows`.
    """

    configuration: Configuration
    knows: int = FIRST


@dataclass(frozen=True, slots=True, kw_only=True)
class Join(Message):
    """Whoever has `disk`, at `address`, is to be a member, and to vote once it has kept up, if it `votes` at all.

    The member that it `replaces` is to go then. The version of the data that it `knows` must be that of the cluster, or
    newer. What comes of it is told as `Ruled`, with the same `number`; whoever wants to know how it goes on asks again.
    """

    number: int
    disk: str
    address: str
    votes: bool
    replaces: NodeId | None
    at: Instant
    knows: int = FIRST


@dataclass(frozen=True, slots=True, kw_only=True)
class Promote(Message):
    """A learner is to vote, once it has kept up; likewise."""

    number: int
    node: NodeId
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Remove(Message):
    """A member is to go, and never to come back under its name; likewise."""

    number: int
    node: NodeId
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Move(Message):
    """A member is found at another address now; likewise."""

    number: int
    node: NodeId
    address: str
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Upgrade(Message):
    """The cluster is to be at the newest version of the data that this replica knows; likewise."""

    number: int
    at: Instant


ChangeMembers: TypeAlias = Join | Promote | Remove | Move


@dataclass(frozen=True, slots=True, kw_only=True)
class Known(Message):
    """Which version of the data each other node knows that can be reached now, as it has said itself."""

    versions: tuple[tuple[NodeId, int], ...]
    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Survey(Message):
    """Say how far the other members are, as `Surveyed`; only a leader knows."""

    at: Instant


@dataclass(frozen=True, slots=True, kw_only=True)
class Seen(Message):
    """How far a member has the leader's log, and for how long nothing was heard of it."""

    node: NodeId
    match_index: LogIndex
    silent_ms: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Surveyed(Message):
    """The leader's log ends at `last_index`."""

    last_index: LogIndex
    others: tuple[Seen, ...]


Ruling: TypeAlias = Literal["done", "waits", "refused", "elsewhere"]
"""`elsewhere`: only the leader changes members."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Ruled(Message):
    """What has come of the change `number` so far: committed, or waiting, or refused, with the reason."""

    number: int
    ruling: Ruling
    reason: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Configured(Message):
    """`configuration` counts for this replica from now on; `is_committed`: it will never be taken back."""

    configuration: Configuration
    is_committed: bool
