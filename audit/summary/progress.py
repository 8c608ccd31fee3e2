"""Each replica's last applied log index, sampled at regular times over the run."""

from array import array
from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass
from typing import Final

from audit.reading.records import Event

POINTS: Final = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """The commit index of each replica, by name, at each of `times` (seconds since the run began)."""

    times: tuple[float, ...]
    applied: dict[str, tuple[int, ...]]


class _Steps:
    """One replica's commit index over time, in arrays of 16 bytes per sample because there may be millions."""

    def __init__(self) -> None:
        self.times: Final = array("d")
        self.lasts: Final = array("q")

    def add(self, at: float, last: int) -> None:
        """Record that the commit index reached `last` at time `at`."""
        self.times.append(at)
        self.lasts.append(last)


class Commits:
    """Collector of each replica's applied log index over time."""

    def __init__(self) -> None:
        self._steps: Final[defaultdict[str, _Steps]] = defaultdict(_Steps)

    def observe(self, name: str, event: Event, at: float) -> None:
        """Record the index that replica `name` reached by applying committed entries or by loading a snapshot."""
        last = event.fields.get("last")
        if event.event in {"entry.committed", "state.replaced"} and isinstance(last, int):
            self._steps[name].add(at, last)

    @property
    def highest(self) -> int:
        """The highest log index that any replica applied."""
        return max((steps.lasts[-1] for steps in self._steps.values()), default=0)

    def rate(self) -> float | None:
        """Return entries per second between the first and last commit of the run, or None if no time passed."""
        begin, first = min(((steps.times[0], steps.lasts[0]) for steps in self._steps.values()), default=(0.0, 0))
        end = max((steps.times[-1] for steps in self._steps.values()), default=0.0)
        return (self.highest - first) / (end - begin) if end > begin else None

    def progress(self, names: tuple[str, ...], begin: float, end: float) -> Progress:
        """Sample each replica's applied index at `POINTS` evenly spaced times between `begin` and `end`."""
        times = tuple(begin + (end - begin) * point / POINTS for point in range(1, POINTS + 1))
        return Progress(times=times, applied={name: self._at(name, times) for name in names})

    def _at(self, name: str, times: tuple[float, ...]) -> tuple[int, ...]:
        steps = self._steps.get(name, _Steps())
        places = [bisect_right(steps.times, at) for at in times]
        return tuple(steps.lasts[place - 1] if place else 0 for place in places)
