"""The result of reading a trail directory: each replica's records, and the problems found."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec import UNSET

from audit.reading.file_records import FileRecords
from audit.reading.network.replica_records import ReplicaRecords
from audit.reading.network.trail import NetworkTrail
from audit.reading.problems import Problem, Severity
from audit.reading.records import Event, Located, Opened
from trail.network.events import FILE


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeTrail:
    """The readable records of one incarnation (one process) of a replica.

    `records` may be read from disk on each access, so iterate over it once and in order where possible. `opened` is the
    header of the first existing part, or None if that line is unreadable. `damaged` holds the positions of records with
    a wrong checksum.
    """

    node: str
    incarnation: int
    opened: Opened | None
    records: Sequence[Located]
    damaged: frozenset[int]
    shed: int
    """Number of records that the replica reports having dropped because it could not write them fast enough."""
    is_complete_from_start: bool
    """True if the trail begins at the start of the process, which replay requires."""
    has_gaps: bool
    """True if any record between the first and the last was dropped, damaged or lost."""
    cut_off: bool
    """True if the last line is incomplete, which means that the replica was killed."""

    @property
    def level(self) -> str:
        """The recording level, `events` or `full`; `events` if the header is unreadable."""
        return "events" if self.opened is None else self.opened.level

    @property
    def name(self) -> str:
        """The replica's name, with the incarnation number if it is not the first: `0001`, `0001.2`."""
        return self.node if self.incarnation == 1 else f"{self.node}.{self.incarnation}"

    @property
    def files(self) -> tuple[str, ...]:
        """The names of the files that contain the records."""
        if isinstance(self.records, FileRecords):
            return self.records.files
        if isinstance(self.records, ReplicaRecords):
            return (FILE,)
        return tuple(dict.fromkeys(located.file for located in self.records))

    def later_members(self) -> Iterator[str]:
        """Yield the members of each undamaged `members.replaced` event. Only a server's membership can change."""
        if self.opened is not None and self.opened.process is UNSET:
            return
        for position, each in enumerate(self.records):
            match each.record:
                case Event(event="members.replaced", fields={"members": list(members)}) if position not in self.damaged:
                    yield from map(str, members)


@dataclass(frozen=True, slots=True, kw_only=True)
class Trails:
    """All trails of a directory, ordered by replica and incarnation, and the problems found in them."""

    directory: Path
    nodes: tuple[NodeTrail, ...]
    problems: tuple[Problem, ...]
    network: NetworkTrail | None = None
    """The simulator's network trail, if the run was simulated."""

    @property
    def is_seen_only(self) -> bool:
        """True if the replicas wrote no trails, so that all records are derived from the network's trail."""
        return self.network is not None and self.network.is_alone

    @property
    def is_damaged(self) -> bool:
        """True if any problem is damage rather than a note."""
        return any(problem.severity is Severity.DAMAGE for problem in self.problems)
