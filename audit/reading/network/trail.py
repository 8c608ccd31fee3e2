"""The network's trail of a run: what it says of the run as a whole, and its records."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import reason_of
from audit.reading.network.events import events_of
from audit.reading.network.network_only import NetworkOnlyConverter
from audit.reading.network.printed import Printed, PrintedLine
from audit.reading.network.run_events import printed_record
from audit.reading.network.supplement import SupplementConverter
from audit.reading.problems import Problem, Severity, damage
from audit.reading.records import Located, Record
from capture.events import FILE, Event, ReplicaEnded, RequestsBegan, RunBegan, RunJudged

ClockOf = Callable[[str, float], float]
"""What the clock of a replica showed when the network's showed this."""

_ROUNDED_S: Final = 0.0005
"""What was printed stands behind what came in the same millisecond: it may be the answer to that."""


def _same(_node: str, at: float) -> float:
    """All processes of a machine have one clock."""
    return at


@dataclass(slots=True, kw_only=True)
class NetworkTrail:
    """What the simulator wrote in `directory`; the records are read from there each time."""

    directory: Path
    is_alone: bool
    """Whether no replica left a trail of its own, so that this one tells of them all."""
    printed: tuple[PrintedLine, ...] = ()
    began: RunBegan | None = None
    requests_began_at: float | None = None
    """When the first request was due, by the network's clock."""
    last_at: float | None = None
    over_at: float | None = None
    """When the run was over and its replicas were ended, by the network's clock."""
    judged: RunJudged | None = None
    problems: list[Problem] = field(default_factory=list)
    is_empty: bool = True
    kept: list[Located] | None = None
    """The records, where there is room for them."""

    def look(self, seen: Event) -> None:
        """Take the next event, when the trail is read for the first time."""
        self.is_empty = False
        if not isinstance(seen, RunJudged):
            self.last_at = max(seen.at, self.last_at or seen.at)
        match seen:
            case RunBegan():
                self.began = seen
            case RequestsBegan():
                self.requests_began_at = seen.at
            case RunJudged():
                self.judged = seen
            case ReplicaEnded(how="ended") if self.over_at is None:
                self.over_at = seen.at
            case _:
                pass

    @property
    def zero(self) -> float | None:
        """When the first request was due, or will be, by the network's clock; None where that is not known."""
        if self.requests_began_at is not None or self.began is None:
            return self.requests_began_at
        return self.began.at + self.began.start_wait

    @property
    def is_damaged(self) -> bool:
        """Whether lines of it cannot be believed."""
        return any(problem.severity is Severity.DAMAGE for problem in self.problems)

    def records(self, clock_of: ClockOf = _same) -> Iterator[Located]:
        """What it tells, in the order of cause and effect; raises OSError."""
        if self.kept is not None:
            yield from self.kept
            return
        converter = NetworkOnlyConverter() if self.is_alone else SupplementConverter()
        printed = deque(self._printed_at())
        for number, seen in events_of(self.directory):
            if isinstance(seen, RunJudged):
                continue
            while printed and printed[0][0] + _ROUNDED_S < seen.at:
                yield _printed(*printed.popleft(), converter, clock_of)
            for record in converter.convert(seen):
                yield Located(record=_moved(record, clock_of), file=FILE, line=number, position=number)
        while printed:
            yield _printed(*printed.popleft(), converter, clock_of)

    def _printed_at(self) -> Iterator[tuple[float, PrintedLine]]:
        """The lines with their times by the network's clock; without its zero, nobody knows them."""
        zero = self.zero
        if zero is not None:
            yield from ((zero + line.at_s, line) for line in self.printed)


def _printed(
    at: float, line: PrintedLine, converter: NetworkOnlyConverter | SupplementConverter, clock_of: ClockOf
) -> Located:
    record = printed_record(line, clock_of(line.node, at), converter.clock())
    return Located(record=record, file=line.file, line=line.number, position=line.number)


def _moved(record: Record, clock_of: ClockOf) -> Record:
    """Beside a replica's own records, what is told of it has the time that its own clock showed."""
    at = clock_of(record.node, record.at)
    return record if at == record.at else msgspec.structs.replace(record, at=at)


def network_in(directory: Path, *, is_alone: bool) -> NetworkTrail | None:
    """The trail of the network in `directory`, read once; None where there is none."""
    if not (directory / FILE).exists():
        return None
    trail = NetworkTrail(directory=directory, is_alone=is_alone)
    try:
        printed = Printed(directory)
        trail.printed, trail.problems = printed.lines, list(printed.problems)
        for line in events_of(directory, trail.problems.append):
            trail.look(line.event)
    except OSError as error:
        trail.problems.append(damage(FILE, f"it cannot be read: {reason_of(error)}."))
    return trail
