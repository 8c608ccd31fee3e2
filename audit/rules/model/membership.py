"""Who belongs to the cluster, as the entries of one log say it: worked out anew, and believed of no actor."""

from collections import Counter
from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET

from audit.rules.model.facts import Configuration, LogEntry, LoggedConfiguration

CONFIGURATION: Final = "c/members"
"""So snapshots call the record of it."""

_GUARD: Final = "!"
"""Behind a configuration with a version, so that no release reads it that knows none."""

_encode: Final = msgspec.json.Encoder().encode
_decode: Final = msgspec.json.Decoder(Configuration).decode


class Membership(NamedTuple):
    """One configuration: whose votes count, who is there, whose directory belongs to several, what the next is called.

    `next` is the number of the next name, and `version` that of the data, 0 for the first.
    """

    voters: frozenset[str]
    names: frozenset[str]
    next: int
    version: int = 0
    doubles: frozenset[str] = frozenset()

    @property
    def majority(self) -> int:
        """How many voters are more than half."""
        return len(self.voters) // 2 + 1


def membership_of(entry: LogEntry) -> Membership | None:
    """What an entry says; None where it says nothing of members."""
    return None if entry.configuration is UNSET else to_membership(entry.configuration)


def parse_membership(content: str) -> Membership:
    """What the record of a snapshot says; raises ValueError."""
    return to_membership(_decode(content.removesuffix(_GUARD)))


def content_of(configuration: LoggedConfiguration) -> str:
    """What that record has to say."""
    return _encode(configuration).decode() + ("" if configuration.version is UNSET else _GUARD)


def to_membership(configuration: LoggedConfiguration) -> Membership:
    """The same, as the rules look at it."""
    members = configuration.members
    directories = Counter(each.disk for each in members)
    return Membership(
        voters=frozenset(each.node for each in members if each.standing == "voter"),
        names=frozenset(each.node for each in members),
        next=configuration.next,
        version=0 if configuration.version is UNSET else configuration.version,
        doubles=frozenset(each.node for each in members if directories[each.disk] > 1),
    )


class MembershipLog:
    """By index, all that a log says; the latest one counts, committed or not (thesis §4.1)."""

    def __init__(self) -> None:
        self._known: Final[list[tuple[int, Membership]]] = []

    def begin(self, index: int, membership: Membership | None) -> None:
        """Up to `index` only this is known; where it is None, what was said at first stands."""
        self._known[:] = [(index, membership)] if membership is not None else self._known[:1]

    def append(self, index: int, membership: Membership) -> None:
        """The entry at `index` says so."""
        self._known.append((index, membership))

    def truncate(self, after: int) -> None:
        """What is behind `after` is gone."""
        while len(self._known) > 1 and self._known[-1][0] > after:
            self._known.pop()

    def newcomer_since(self, name: str) -> int | None:
        """Where the entry stands that made this one a member; None where it came before all that is known."""
        begun, *later = self._known
        return None if name in begun[1].names else next(index for index, known in later if name in known.names)

    def is_taking_vote_of(self, name: str, applied: int) -> bool:
        """Whether this one had a vote before the latest entry, which is not `applied` yet."""
        return len(self._known) > 1 and self._known[-1][0] > applied and name in self._known[-2][1].voters

    @property
    def latest(self) -> tuple[int, Membership] | None:
        """The one that counts, and where it stands; None where the log is not asked who belongs."""
        return self._known[-1] if self._known else None

    def at(self, index: int) -> tuple[int, Membership] | None:
        """The latest one up to `index`."""
        return next((known for known in reversed(self._known) if known[0] <= index), self.latest)
