"""Drawing transfers of leadership: one leader after another is to hand over, and something goes wrong just then.

A transfer by itself is over within two round trips, and hardly anything can happen meanwhile. What matters is who
believes what while it is under way: a leader that was told to let go, and does not hear that somebody else was elected;
one whose successor never learns that it is one; and clients that read and write at either of them.
"""

from __future__ import annotations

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
"""In so many of the scenarios that are not made of one rare situation."""
_KINDS_MIN: Final = 3
_LAST_BEFORE_END_S: Final = 0.05
_SOONEST_S: Final = 0.0003
_LATEST_S: Final = 0.05
"""Within about two round trips after a leader was told to hand over, something happens to it."""


def with_transfers(rng: Random, context: FaultContext, events: tuple[AnyEvent, ...]) -> tuple[AnyEvent, ...]:
    """`events`, mostly as they are; in some scenarios, with transfers among them.

    Where there are few kinds of trouble, each is to be met in high dose, and no other one is added.
    """
    kinds = {type(event) for event in events if event.time < context.lifetime} - {Heal, Resume, PartEnd}
    if rng.random() >= _SHARE or len(kinds) < _KINDS_MIN:
        return events
    generated = (*_messages(rng, context), *_transfers(rng, context))
    added = [event for event in generated if event.time <= context.lifetime - _LAST_BEFORE_END_S]
    return tuple(sorted((*added, *events), key=lambda event: event.time))


def _transfers(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Close to one another, or with time enough to agree in between."""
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
    """What befalls the leader that is to hand over; mostly it hears nothing any more."""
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
    """Some of those that tell a successor are lost, come late or twice, until everything is healed.

    Some come only when the leader has waited in vain, and leads on; the successor may lack what was committed since.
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
    """A tenth of a millisecond matters here."""
    return round(seconds, 4)
