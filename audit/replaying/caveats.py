"""Caveats printed with actor states, for example that the requested point lies outside a replica's trail."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

import msgspec

from audit.reading.records import Took
from audit.reading.times import Times, times_of
from audit.reading.trails import NodeTrail, Trails
from audit.replaying.divergence import Divergence
from audit.replaying.points import Cut
from audit.replaying.releases import advice, has_other_code, other_release
from trail.format import VIRTUAL

_TOGETHER_S: Final = 0.5
"""Maximum difference, in seconds, between the trail ends of replicas that were stopped together."""

_SHOWS_THIS_CODE: Final = "From there on, it shows what this code does, not what happened"


def replay_caveats(trail: NodeTrail, divergence: Divergence | None, effect: str = _SHOWS_THIS_CODE) -> Iterator[str]:
    """Yield a caveat if a replay differs from the recorded run, or may differ."""
    if divergence is not None:
        where = f"replay DIVERGED at {divergence.blamed.place}: {divergence.guilty}. {effect}"
        release = other_release(trail)
        yield f"{where}; `audit verify` has the details" if release is None else f"{where}. {advice(release)}"
    elif has_other_code(trail):
        yield "recorded by different code: no output differs up to this point, but the actors' state may"


class _Timed(msgspec.Struct):
    """Any message, with the reading of its replica's clock if it has one."""

    at: float | None = None


def _simulated_clock_offset_s(trail: NodeTrail, at: float) -> float | None:
    """Return how far a simulated replica's clock was ahead of its records' times, which are the simulator's.

    The offset drifts, so it comes from the last delivery with a reading up to the time `at`, or else from the first.
    """
    offset_s = None
    for located in trail.records:
        record = located.record
        if offset_s is not None and record.at > at:
            break
        if isinstance(record, Took):
            with suppress(msgspec.MsgspecError):  # the record is damaged, or of a release with other messages
                reading = msgspec.json.decode(record.message, type=_Timed).at
                offset_s = offset_s if reading is None else reading - record.at
    return offset_s


class Caveats:
    """Generator of caveats about points in one run. Times are in seconds on the run's timeline."""

    def __init__(self, trails: Trails) -> None:
        self._times: Final[Times] = times_of(trails)
        self._trails: Final = trails
        self._began_s: Final = min(self._times.since_start(trail.records[0].record) for trail in trails.nodes)

    def of_run(self, cut: Cut) -> Iterator[str]:
        """Yield a caveat if the point lies before the start or after the end of the run."""
        at, end = self._at(cut), max(map(self._end, self._trails.nodes))
        if at < self._began_s:
            began = f"{self._began_s:.3f} s" if self._began_s else "0"
            yield f"{cut.point} lies before the run, which began at {began}: actors are shown in their initial state."
        if at > end:
            yield f"{cut.point} lies after the run, which ended at {end:.3f} s: the final state is shown."

    def of_replica(self, trail: NodeTrail, cut: Cut) -> Iterator[str]:
        """Yield a caveat if the replica's trail starts after the point or ends before it."""
        at = min(self._at(cut), max(map(self._end, self._trails.nodes)))
        begin, end = self._times.since_start(trail.records[0].record), self._end(trail)
        if self._began_s <= at < begin:
            yield f"its trail begins at {begin:.3f} s, after this point: actors are shown in their initial state"
        current = cut.current([each for each in self._trails.nodes if each.node == trail.node])
        if current.incarnation > trail.incarnation:
            yield f"this process had ended, and {current.name} had replaced it: its last known state is shown"
        elif end < at - _TOGETHER_S and cut.counts[trail.name] == len(trail.records):
            yield f"its trail ends at {end:.3f} s, before this point: its last known state is shown"

    def clock(self, trail: NodeTrail) -> str:
        """Describe what the replica's clock read at second 0 of the run, to explain the timestamps in its state."""
        zero = self._times.at(trail.node, 0)
        if trail.opened is None or trail.opened.version != VIRTUAL:
            return f"its clock was {zero:.3f} when {self._times.zero}"
        offset_s = _simulated_clock_offset_s(trail, zero)
        if offset_s is None:
            return "it has not read its clock"
        return f"its clock was {zero + offset_s:.3f} when {self._times.zero}, and is simulated to run fast or slow"

    def _at(self, cut: Cut) -> float:
        """Return the time of the point `cut` in seconds: the user's time, or else the latest timestamp up to it."""
        if cut.seconds is not None:
            return cut.seconds
        lasts = (last.record for trail in self._trails.nodes if (last := cut.last(trail)) is not None)
        return max(map(self._times.since_start, lasts))

    def _end(self, trail: NodeTrail) -> float:
        return self._times.since_start(trail.records[-1].record)
