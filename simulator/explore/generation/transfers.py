"""Leadership transfers, with faults timed to hit a transfer in progress.

An undisturbed transfer takes two round trips, so random faults rarely hit one. The interesting cases are a leader that
does not learn that its successor was elected, a successor that never receives `TimeoutNow`, and clients that read and
write at either.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.context import FaultContext
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import (
    AnyEvent,
    CutLink,
    Delay,
    Drops,
    Duplicate,
    Flood,
    HandOver,
    Heal,
    PartEnd,
    PartLeader,
    PartOneway,
    Pause,
    Resume,
)

_SHARE: Final = 0.2
"""Share of ordinary scenarios that get leadership transfers."""
_KINDS_MIN: Final = 3
_LAST_BEFORE_END_S: Final = 0.05
_SOONEST_S: Final = 0.0003
_LATEST_S: Final = 0.05
"""Maximum seconds from the start of a transfer to the fault that hits it: about two round trips."""


def with_transfers(rng: Random, context: FaultContext, events: tuple[AnyEvent, ...]) -> tuple[AnyEvent, ...]:
    """Add leadership transfers to `events` in some scenarios; otherwise return them unchanged.

    Scenarios with few kinds of fault get none, so that each of those kinds occurs in high doses.
    """
    kinds = {type(event) for event in events if event.time < context.lifetime} - {Heal, Resume, PartEnd}
    if rng.random() >= _SHARE or len(kinds) < _KINDS_MIN:
        return events
    generated = (*_messages(rng, context), *_transfers(rng, context))
    added = [event for event in generated if event.time <= context.lifetime - _LAST_BEFORE_END_S]
    return tuple(sorted((*added, *events), key=lambda event: event.time))


def _transfers(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Generate transfers, either close together or far enough apart for the cluster to converge."""
    least_s, most_s = context.election_s
    at = rng.uniform(0, context.lifetime / 3)
    for _ in range(one_of(rng, {2: 1, 6: 3, 15: 3})):
        yield HandOver(time=_exact(at), replica=one_of(rng, {"leader": 12, "random": 1}))
        if rng.random() < 0.6:
            struck = at + log_uniform(rng, _SOONEST_S, _LATEST_S)
            yield _fault(rng, _exact(struck))
            if context.flood_max >= 50:
                yield Flood(time=_exact(struck + log_uniform(rng, 0.001, least_s)), requests=rng.randint(2, 12))
            at = struck + log_uniform(rng, least_s / 10, 2 * most_s)
            yield PartEnd(time=_exact(at))
            yield Resume(time=_exact(at))
        at += log_uniform(rng, 0.01, 2 * most_s)


def _fault(rng: Random, at: float) -> AnyEvent:
    """Choose a fault for the transferring leader. Most often it stops receiving messages."""
    match one_of(rng, {"deaf": 5, "split": 2, "link": 2, "pause": 1}):
        case "deaf":
            return PartOneway(time=at, direction="send_only")
        case "split":
            return PartLeader(time=at)
        case "link":
            return CutLink(time=at, a="leader", b="follower")
        case _:
            return Pause(time=at)


def _messages(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Drop, delay or duplicate `TimeoutNow` messages until the final healing.

    Some arrive only after the leader has given up the transfer, when the successor may lack newly committed entries.
    """
    most_ms = 1000 * context.election_s[1]
    longest_ms = 2 * most_ms
    at = milliseconds(rng.uniform(0, context.lifetime / 3))
    match one_of(rng, {"nothing": 3, "lost": 1, "late": 1, "too late": 3, "twice": 2}):
        case "lost":
            yield Drops(time=at, rate=round(rng.uniform(0.3, 0.9), 2), only="timeout_now")
        case "late":
            yield Delay(
                time=at, rate=0.7, min_ms=0.0, max_ms=round(log_uniform(rng, 5, longest_ms), 1), only="timeout_now"
            )
        case "too late":
            yield Delay(time=at, min_ms=round(most_ms, 1), max_ms=round(1.5 * most_ms, 1), only="timeout_now")
            if rng.random() < 0.5:
                yield Drops(time=at, rate=round(rng.uniform(0.3, 0.7), 2), only="append")
        case "twice":
            yield Duplicate(time=at, rate=0.8, max_ms=round(log_uniform(rng, 5, longest_ms), 1), only="timeout_now")
        case _:
            return


def _exact(seconds: float) -> float:
    """Round seconds to 0.1 ms, because these faults must land within a round trip."""
    return round(seconds, 4)
