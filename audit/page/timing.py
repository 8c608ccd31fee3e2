"""Placement of records on the time axis: by timestamp, adjusted so that no effect precedes its cause."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from audit.reading.records import Located
from audit.reading.times import ONE_MACHINE_MAX_S, Incarnation, Times, clock_spread_s, lifetimes_in, offsets_of

STEP_BACK_S_MAX: Final = 1.0
"""Maximum seconds by which a timestamp may exceed later ones in its trail.

Threads write slightly out of order; a larger difference means that the timestamp is damaged.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Timing:
    """The display time of each record, in microseconds since `start_s`, listed in causal order.

    `is_wall` is True if the axis uses wall-clock time because the replicas' monotonic clocks are from different
    machines. `moved` counts the records that were shifted later to follow their causes, and `moved_us_max` is the
    largest shift.
    """

    times_us: list[int]
    start_s: float
    is_wall: bool
    moved: int
    moved_us_max: int


def timing(
    located: Sequence[Located],
    whose: Sequence[Incarnation],
    causes: Mapping[int, Sequence[int]],
    known: Times | None = None,
) -> Timing:
    """Compute the display time of all records. `causes` maps each receive record to its send records.

    If `known` is given, it supplies the times and the zero of the axis, so records may have negative times.
    """
    if known is not None:
        return _placed([known.since_start(each.record) for each in located], 0.0, whose, causes, not known.is_one_clock)
    offsets = offsets_of(lifetimes_in(located, whose))
    is_wall = clock_spread_s(offsets) > ONE_MACHINE_MAX_S
    usual = min(offsets.values(), default=0.0)
    said = [
        each.record.at + (offsets.get(who, usual) if is_wall else 0.0) for each, who in zip(located, whose, strict=True)
    ]
    return _placed(said, None, whose, causes, is_wall)


def _placed(
    said: list[float],
    start: float | None,
    whose: Sequence[Incarnation],
    causes: Mapping[int, Sequence[int]],
    is_wall: bool,
) -> Timing:
    _pull_back(said, whose)
    start = min(said, default=0.0) if start is None else start
    wanted = [round((moment - start) * 1e6) for moment in said]
    placed = _pushed(wanted, whose, causes)
    moved = [after - before for after, before in zip(placed, wanted, strict=True) if after > before]
    return Timing(times_us=placed, start_s=start, is_wall=is_wall, moved=len(moved), moved_us_max=max(moved, default=0))


def _pull_back(said: list[float], whose: Sequence[Incarnation]) -> None:
    """Clamp timestamps that are far ahead of their successors, so that one damaged time does not shift all
    later ones.
    """
    earliest: dict[Incarnation, float] = {}
    for position in range(len(said) - 1, -1, -1):
        who = whose[position]
        bound = earliest.get(who, said[position]) + STEP_BACK_S_MAX
        said[position] = min(said[position], bound)
        earliest[who] = min(earliest.get(who, said[position]), said[position])


def _pushed(wanted: Sequence[int], whose: Sequence[Incarnation], causes: Mapping[int, Sequence[int]]) -> list[int]:
    """Shift each record to no earlier than its predecessor in its trail and the sends of the messages it received."""
    placed: list[int] = []
    latest: dict[Incarnation, int] = {}
    for position, moment in enumerate(wanted):
        who = whose[position]
        after = max((placed[cause] for cause in causes.get(position, ()) if cause < position), default=moment)
        moment = max(moment, after, latest.get(who, moment))  # noqa: PLW2901 # the adjusted time
        latest[who] = moment
        placed.append(moment)
    return placed
