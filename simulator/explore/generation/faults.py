"""Drawing what goes wrong: some kinds of trouble, and when each comes, close to one another.

Bugs live where one thing happens just after another: a leader dies while a partition heals, is paused beyond its lease,
is cut off within milliseconds of being elected. So episodes follow one another by a few milliseconds, by about an
election timeout, or by a good while, in turn.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.context import FaultContext, gap_s, pick_replica
from simulator.explore.generation.disks import disks
from simulator.explore.generation.episodes import EPISODES, LEADER_CHANGING
from simulator.explore.generation.leader_churn import final_isolation, leader_churn
from simulator.explore.generation.permanent_faults import permanent_faults
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import (
    AnyEvent,
    DiskError,
    DiskFlip,
    DiskMisdirect,
    Flood,
    Heal,
    KillLeader,
    KillNonLeader,
    Restart,
    Resume,
    Wipe,
)

_PERMANENT: Final = (KillLeader, KillNonLeader, DiskError, DiskFlip, DiskMisdirect, Wipe)
"""What takes a replica away, or its vote."""
_LAST_BEFORE_END_S: Final = 0.05
_FLOODS: Final = 2
_SMALL_FLOOD: Final = 12
"""So many requests at once are no flood that would have to be counted."""
_CHURN_SHARE: Final = 0.6
"""In this share of scenarios, one leader after another is taken away."""
_SINGLE_KIND_SHARE: Final = 0.1
_FINAL_ISOLATION_SHARE: Final = 0.15
"""... and in this one, one is when all is nearly over."""


def faults(rng: Random, context: FaultContext) -> tuple[AnyEvent, ...]:
    """All that goes wrong, in the order of time; at the end everything is healed, but for a minority, sometimes."""
    events: list[AnyEvent] = []
    has_churn = rng.random() < _CHURN_SHARE
    kinds = _some_kinds(rng, has_churn=has_churn)
    if kinds:
        for at in _times(rng, context):
            events += EPISODES[_one_kind(rng, kinds)](rng, context, at)
    if has_churn:
        events += leader_churn(rng, context)
    if rng.random() < _FINAL_ISOLATION_SHARE:
        events += final_isolation(rng, context)
    if context.amnesia:
        events += _restarts(rng, context)
    if context.durable:
        kills = sum(isinstance(event, KillLeader | KillNonLeader) for event in events)
        events += disks(rng, context, context.kills - kills)
    events = [event for event in events if 0 <= event.time <= context.lifetime - _LAST_BEFORE_END_S]
    events.sort(key=lambda event: event.time)
    affordable = tuple(_within_budget(events, context))
    end = (Heal(time=context.lifetime), Resume(time=context.lifetime))
    spare = context.kills - sum(isinstance(event, _PERMANENT) for event in affordable)
    stays = () if context.amnesia else tuple(permanent_faults(rng, context.lifetime, spare))
    return (*affordable, *end, *stays)


def _some_kinds(rng: Random, *, has_churn: bool) -> tuple[str, ...]:
    """The swarm: each kind is in or out; sometimes few are in, sometimes most; once in a while one, or none.

    Mostly one at least is in that changes who leads; where there is unrest, that is enough, and fewer are.
    """
    if rng.random() < _SINGLE_KIND_SHARE:
        return (rng.choice(tuple(EPISODES)),)
    shares = {0.0: 5, 0.1: 3, 0.25: 2, 0.9: 1} if has_churn else {0.0: 2, 0.1: 3, 0.25: 3, 0.5: 2, 0.9: 1}
    share = one_of(rng, shares)
    kinds = tuple(kind for kind in EPISODES if rng.random() < share)
    if not has_churn and rng.random() < 0.75 and not any(kind in LEADER_CHANGING for kind in kinds):
        return (*kinds, rng.choice(LEADER_CHANGING))
    return kinds


def _one_kind(rng: Random, kinds: tuple[str, ...]) -> str:
    """Half of the time one that changes who leads, if there is any."""
    unseating = tuple(kind for kind in kinds if kind in LEADER_CHANGING)
    return rng.choice(unseating if unseating and rng.random() < 0.5 else kinds)


def _times(rng: Random, context: FaultContext) -> Iterator[float]:
    """When episodes begin."""
    at = rng.uniform(0, context.lifetime / 3)
    for _ in range(one_of(rng, {1: 1, 3: 2, 6: 4, 12: 4, 20: 3, 40: 1})):
        yield milliseconds(at)
        at += gap_s(rng, context)
        if at >= context.lifetime:
            at = rng.uniform(0, context.lifetime)


def _restarts(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Several restarts, a few of them so close to one another that a majority may forget the same thing."""
    at = rng.uniform(0, context.lifetime / 2)
    for _ in range(rng.randint(2, 6)):
        after_s = milliseconds(log_uniform(rng, 0.02, 2))
        yield Restart(time=milliseconds(at), replica=pick_replica(rng, context), after_s=after_s)
        at += gap_s(rng, context)


def _within_budget(events: list[AnyEvent], context: FaultContext) -> Iterator[AnyEvent]:
    """The events, but for kills and floods beyond what the run can bear."""
    kills, floods = context.kills, _FLOODS
    for event in events:
        if isinstance(event, KillLeader | KillNonLeader):
            kills -= 1
            if kills < 0:
                continue
        elif isinstance(event, Flood) and event.requests > _SMALL_FLOOD:
            floods -= 1
            if floods < 0:
                continue
        yield event
