"""Gap detection in one replica's trail: each actor's deliveries must have consecutive sequence numbers."""

from dataclasses import dataclass

from audit.reading.problems import Problem, damage
from audit.reading.records import Event, Located, Record, Took


@dataclass(frozen=True, slots=True, kw_only=True)
class Gap:
    """Messages to `actor` missing from the trail: sequence numbers `first` to `last`, noticed at line `place`."""

    place: str
    actor: str
    first: int
    last: int

    @property
    def count(self) -> int:
        """The number of missing deliveries."""
        return self.last - self.first + 1

    @property
    def problem(self) -> Problem:
        """The gap as a damage report, for a gap that the replica did not announce as dropped records."""
        what = f"delivery {self.first}" if self.count == 1 else f"deliveries {self.first} to {self.last}"
        return damage(
            self.place, f"{what} of {self.actor} {'is' if self.count == 1 else 'are'} missing before this line."
        )


class Continuity:
    """Checks that the messages delivered to each actor are numbered consecutively, across all trail files of one
    process.

    The sequence number in a damaged record is not trusted at once: the actor's next record shows whether messages are
    missing or only that number was corrupted.
    """

    def __init__(self) -> None:
        self.shed = 0
        """Number of records that the replica reports having dropped under load."""
        self._damaged = 0
        self._last: dict[str, int] = {}
        self._doubtful: dict[str, Gap] = {}
        self._gaps: list[Gap] = []
        self._problems: list[Problem] = []
        self._begins = True

    def look(self, located: Located, *, damaged: bool) -> None:
        """Check the next record; `damaged` means that its checksum is wrong."""
        self._damaged += damaged
        record = located.record
        if type(record) is Took:
            self._deliver(located, record, damaged=damaged)
        elif type(record) is Event and record.event == "trail.shed":
            self.shed += shed_count(record)

    def interrupt(self) -> None:
        """Reset the expected sequence numbers after a missing part, so that each actor may continue at any number."""
        self._last.clear()
        self._doubtful.clear()
        self._begins = False

    def _deliver(self, located: Located, record: Took, *, damaged: bool) -> None:
        last = self._last.get(record.actor)
        if last is None:
            last = 0 if self._begins else record.n - 1
        if self._doubtful and (doubtful := self._doubtful.pop(record.actor, None)) is not None:
            last = self._decide(doubtful, last, record.n)
        if record.n != last + 1:
            self._record_jump(
                Gap(place=located.place, actor=record.actor, first=last + 1, last=record.n - 1), damaged=damaged
            )
        self._last[record.actor] = record.n

    def _decide(self, doubtful: Gap, last: int, n: int) -> int:
        """Decide whether a damaged record's unexpected sequence number `last` was real, and return the true number.

        It was real if the actor's next number, `n`, follows it; any skipped numbers are then reported as a gap.
        """
        if n != last + 1:
            return doubtful.first
        if doubtful.count > 0:
            self._problems.append(doubtful.problem)
        return last

    def _record_jump(self, gap: Gap, *, damaged: bool) -> None:
        if damaged:
            self._doubtful[gap.actor] = gap
        elif gap.count > 0:
            self._gaps.append(gap)
        else:
            sentence = f"delivery {gap.last + 1} of {gap.actor} comes after its delivery {gap.first - 1}."
            self._problems.append(damage(gap.place, sentence))

    @property
    def has_gaps(self) -> bool:
        """True if any delivery is missing or out of order, even if dropped or damaged records explain it."""
        return bool(self._gaps or self._problems)

    def problems(self, *, unreadable: int) -> tuple[Problem, ...]:
        """Return the gaps that dropped records, damaged records and `unreadable` undecodable lines cannot explain."""
        explained = self.shed + self._damaged + unreadable
        unexplained = list(self._problems)
        for gap in self._gaps:
            if gap.count <= explained:
                explained -= gap.count
            else:
                unexplained.append(gap.problem)
        return tuple(unexplained)


def shed_count(record: Record) -> int:
    """Return the number of dropped records that a `trail.shed` event reports, or 0 if it has no count."""
    count = record.fields.get("count") if isinstance(record, Event) else None
    return count if isinstance(count, int) else 0
