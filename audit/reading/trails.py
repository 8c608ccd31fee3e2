"""What was read: the records of each replica's trail, and what is wrong with them."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from audit.reading.file_records import FileRecords
from audit.reading.network.replica_records import ReplicaRecords
from audit.reading.network.trail import NetworkTrail
from audit.reading.problems import Problem, Severity
from audit.reading.records import Located, Opened
from capture.events import FILE


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeTrail:
    """What one incarnation of a replica wrote, as far as it can be read.

    `records` may be read from the files each time, so whoever needs all of them goes through them once, in order.
    `opened` is that of the first part that is there, None when its line cannot be read. `damaged` holds the positions
    of records whose checksum is wrong.
    """

    node: str
    incarnation: int
    opened: Opened | None
    records: Sequence[Located]
    damaged: frozenset[int]
    shed: int
    """How many records the replica left out, as it says itself, because it had too many to write."""
    is_complete_from_start: bool
    """Whether it begins with the replica's own beginning; running it again needs that."""
    has_gaps: bool
    """Whether anything is missing between its first record and its last: shed, damaged or lost."""
    cut_off: bool
    """Whether the last line is unfinished: the replica was killed."""

    @property
    def level(self) -> str:
        """How much was recorded: `events` or `full`; `events` when nothing says it."""
        return "events" if self.opened is None else self.opened.level

    @property
    def name(self) -> str:
        """The replica, and which incarnation of it when it is not the first: `0001`, `0001.2`."""
        return self.node if self.incarnation == 1 else f"{self.node}.{self.incarnation}"

    @property
    def files(self) -> tuple[str, ...]:
        """The names of the files that its records stand in."""
        if isinstance(self.records, FileRecords):
            return self.records.files
        if isinstance(self.records, ReplicaRecords):
            return (FILE,)
        return tuple(dict.fromkeys(located.file for located in self.records))


@dataclass(frozen=True, slots=True, kw_only=True)
class Trails:
    """All trails of a directory, by replica and incarnation, and what is wrong with them."""

    directory: Path
    nodes: tuple[NodeTrail, ...]
    problems: tuple[Problem, ...]
    network: NetworkTrail | None = None
    """What the simulator saw and heard, where one played the network."""

    @property
    def is_seen_only(self) -> bool:
        """Whether the replicas left no trails of their own, and all that is known is what their network saw."""
        return self.network is not None and self.network.is_alone

    @property
    def is_damaged(self) -> bool:
        """Whether anything is wrong that no replica can have written so."""
        return any(problem.severity is Severity.DAMAGE for problem in self.problems)
