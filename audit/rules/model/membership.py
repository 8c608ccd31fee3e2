"""Cluster membership as derived from the configuration entries of one log, independently of the actors' code."""

from collections import Counter
from typing import Final, NamedTuple

import msgspec
from msgspec import UNSET

from audit.rules.model.facts import Configuration, LogEntry, LoggedConfiguration

CONFIGURATION: Final = "c/members"
"""Name of the snapshot record that holds the cluster configuration."""

_GUARD: Final = "!"
"""Suffix of a snapshot's configuration record if it includes a data format version.

It makes the JSON invalid for older releases, which know no such versions, so that they reject the record.
"""

_encode: Final = msgspec.json.Encoder().encode
_decode: Final = msgspec.json.Decoder(Configuration).decode


class Membership(NamedTuple):
    """One cluster configuration: its voters, all its members (`names`), and members that share a disk id (`doubles`).

    `next` is the number of the next new member's name. `version` is the data format version, 0 for the first.
    """

    voters: frozenset[str]
    names: frozenset[str]
    next: int
    version: int = 0
    doubles: frozenset[str] = frozenset()

    @property
    def majority(self) -> int:
        """The smallest number of voters that is more than half."""
        return len(self.voters) // 2 + 1


def membership_of(entry: LogEntry) -> Membership | None:
    """Return the membership that an entry sets, or None if it is not a configuration entry."""
    return None if entry.configuration is UNSET else to_membership(entry.configuration)


def parse_membership(content: str) -> Membership:
    """Parse the configuration record of a snapshot. Raises ValueError."""
    return to_membership(_decode(content.removesuffix(_GUARD)))


def content_of(configuration: LoggedConfiguration) -> str:
    """Return the content that a snapshot's configuration record must have for `configuration`."""
    return _encode(configuration).decode() + ("" if configuration.version is UNSET else _GUARD)


def to_membership(configuration: LoggedConfiguration) -> Membership:
    """Convert a logged configuration to the form that the rules use."""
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
    """The configurations in one log, by index. The latest one is in effect, committed or not (thesis §4.1)."""

    def __init__(self) -> None:
        self._known: Final[list[tuple[int, Membership]]] = []

    def begin(self, index: int, membership: Membership | None) -> None:
        """Reset to one configuration at `index`. If `membership` is None, keep only the initial configuration."""
        self._known[:] = [(index, membership)] if membership is not None else self._known[:1]

    def append(self, index: int, membership: Membership) -> None:
        """Add the configuration of the entry at `index`."""
        self._known.append((index, membership))

    def truncate(self, after: int) -> None:
        """Remove the configurations after index `after`, always keeping the oldest one."""
        while len(self._known) > 1 and self._known[-1][0] > after:
            self._known.pop()

    def newcomer_since(self, name: str) -> int | None:
        """Return the index of the entry that added `name`, or None if it is in the oldest known configuration."""
        begun, *later = self._known
        return None if name in begun[1].names else next(index for index, known in later if name in known.names)

    def is_removing_voter(self, name: str, applied: int) -> bool:
        """Return True if the latest configuration is not applied yet and `name` was a voter in the one before it."""
        return len(self._known) > 1 and self._known[-1][0] > applied and name in self._known[-2][1].voters

    @property
    def latest(self) -> tuple[int, Membership] | None:
        """The index and value of the configuration in effect, or None if membership is static, outside the log."""
        return self._known[-1] if self._known else None

    def at(self, index: int) -> tuple[int, Membership] | None:
        """Return the configuration in effect at `index` with its index, or the latest if none is known that early."""
        return next((known for known in reversed(self._known) if known[0] <= index), self.latest)
