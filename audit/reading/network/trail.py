"""The simulator's network trail: summary information about the run, and its events as records."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.network.carried import common_fields, event, number_in
from audit.reading.network.events import events_of
from audit.reading.network.network_only import NetworkOnlyConverter
from audit.reading.network.printed import Printed, PrintedLine
from audit.reading.network.run_events import answer_event, incorrect_event, printed_record, run_events
from audit.reading.problems import Problem, Severity, damage
from audit.reading.records import Located, Record
from trail.network import events
from trail.network.events import FILE, Event, ReplicaEnded, RequestsBegan, RunBegan, RunJudged
from util.presence import exists
from util.wording import reason_of

ClockOf = Callable[[str, float], float]
"""A function that converts a time on the network's clock to the clock of the named replica."""

_ROUNDED_S: Final = 0.0005
"""Rounding margin in seconds. A printed line sorts after events of the same millisecond, which may have caused it."""


def _same(_node: str, at: float) -> float:
    """Return the time unchanged: processes on one machine share a monotonic clock."""
    return at


@dataclass(slots=True, kw_only=True)
class NetworkTrail:
    """The network's trail in `directory`. Unless they are cached in `kept`, records are read from disk on each pass."""

    directory: Path
    is_alone: bool
    """True if no replica wrote its own trail, so that this trail is the only source of records."""
    printed: tuple[PrintedLine, ...] = ()
    began: RunBegan | None = None
    requests_began_at: float | None = None
    """Scheduled time of the first request, on the network's clock."""
    last_at: float | None = None
    over_at: float | None = None
    """Time at which the run finished and the replicas were stopped, on the network's clock."""
    judged: RunJudged | None = None
    problems: list[Problem] = field(default_factory=list)
    is_empty: bool = True
    kept: list[Located] | None = None
    """The cached records, if the trail is small enough to keep in memory."""

    def look(self, seen: Event) -> None:
        """Update the summary fields from the next event, during the first pass over the file."""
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
        """The actual or planned time of the first request on the network's clock, or None if it is unknown."""
        if self.requests_began_at is not None or self.began is None:
            return self.requests_began_at
        return self.began.at + self.began.start_wait

    @property
    def is_damaged(self) -> bool:
        """True if the network's trail or the captured output contains damaged lines."""
        return any(problem.severity is Severity.DAMAGE for problem in self.problems)

    def records(self, clock_of: ClockOf = _same) -> Iterator[Located]:
        """Yield the events and printed lines as records, in causal order. Raises OSError."""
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
        """Yield the printed lines with the network's times; none if the first request's time is unknown."""
        zero = self.zero
        if zero is not None:
            yield from ((zero + line.at_s, line) for line in self.printed)


class SupplementConverter:
    """Builds trail records for events that only the simulator observes, such as a killed process or an incorrect reply.

    Each record gets the highest logical clock seen in any message so far (Lamport 1978). As the simulator sees every
    message, the record sorts after everything that was sent before it.
    """

    def __init__(self) -> None:
        self._clock = 0

    def clock(self) -> int:
        """Return the logical clock for the next record."""
        return self._clock

    def convert(self, seen: Event) -> Iterator[Record]:
        """Yield the records that represent one network event."""
        match seen:
            case events.DatagramSent():
                self._clock = max(self._clock, number_in(common_fields(seen.message).clock) or 0)
            case events.RequestAnswered() if seen.verdict:
                yield answer_event(seen, self._clock)
            case events.ReplicaEnded(at=at, replica=node, how=how, code=code) if how != "ended":
                yield event(at, self._clock, node, "process.ended", is_bad=how == "died", how=how, code=code)
            case events.DatagramIncorrect():
                yield incorrect_event(seen, self._clock)
            case _:
                yield from run_events(seen, self)


def _printed(
    at: float, line: PrintedLine, converter: NetworkOnlyConverter | SupplementConverter, clock_of: ClockOf
) -> Located:
    record = printed_record(line, clock_of(line.node, at), converter.clock())
    return Located(record=record, file=line.file, line=line.number, position=line.number)


def _moved(record: Record, clock_of: ClockOf) -> Record:
    """Convert the record's time to its replica's clock, so that it is comparable with the replica's own records."""
    at = clock_of(record.node, record.at)
    return record if at == record.at else msgspec.structs.replace(record, at=at)


def network_in(directory: Path, *, is_alone: bool) -> NetworkTrail | None:
    """Scan the network's trail in `directory` once and return it, or None if there is none."""
    if not exists(directory / FILE):
        return None
    trail = NetworkTrail(directory=directory, is_alone=is_alone)
    try:
        printed = Printed(directory)
        trail.printed, trail.problems = printed.lines, list(printed.problems)
        for line in events_of(directory, trail.problems.append):
            trail.look(line.event)
    except OSError as error:
        trail.problems.append(damage(FILE, f"the file cannot be read: {reason_of(error)}."))
    return trail
