"""The fault schedule of an ordinary scenario: which kinds of fault occur, and when.

Bugs tend to need one fault right after another: a leader dies while a partition heals, is paused beyond its lease, or
is isolated within milliseconds of its election. So the gaps between episodes vary from milliseconds through about one
election timeout to seconds.
"""

from collections.abc import Iterator, Mapping
from random import Random
from typing import Final

from simulator.explore.generation.context import FaultContext, gap_s, pick_replica
from simulator.explore.generation.disks import disks
from simulator.explore.generation.episodes import EPISODES, LEADER_CHANGING
from simulator.explore.generation.leader_churn import final_isolation, leader_churn
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import (
    AnyEvent,
    CutLink,
    DiskError,
    DiskFlip,
    DiskMisdirect,
    Flood,
    Heal,
    KillLeader,
    KillNonLeader,
    PartEasy,
    PartHard,
    PartLeader,
    PartOneway,
    Pause,
    Restart,
    Resume,
    Wipe,
)

PERMANENT: Final = (KillLeader, KillNonLeader, DiskError, DiskFlip, DiskMisdirect, Wipe)
"""Faults that permanently remove a replica or its vote."""
_LAST_BEFORE_END_S: Final = 0.05
_FLOODS: Final = 2
_SMALL_FLOOD: Final = 12
"""Floods of at most this many requests do not count towards the limit on floods."""
_CHURN_SHARE: Final = 0.6
"""Share of scenarios with leader churn."""
_SINGLE_KIND_SHARE: Final = 0.1
_FINAL_ISOLATION_SHARE: Final = 0.15
"""Share of scenarios in which the leader is isolated shortly before the end."""

_KINDS: Final = {"nothing": 10, "oneway": 4, "link": 3, "split": 3, "pause": 1, "kill": 2, "kill and oneway": 2}
_SPLITS: Final[Mapping[type[PartEasy | PartHard | PartLeader], int]] = {PartEasy: 1, PartHard: 1, PartLeader: 2}
_KILLS: Final[Mapping[type[KillLeader | KillNonLeader], int]] = {KillLeader: 3, KillNonLeader: 1}


def faults(rng: Random, context: FaultContext) -> tuple[AnyEvent, ...]:
    """Generate all faults in time order. They are healed at the end, except sometimes for a minority of replicas."""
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
    spare = context.kills - sum(isinstance(event, PERMANENT) for event in affordable)
    stays = () if context.amnesia else tuple(permanent_faults(rng, context.lifetime, spare))
    return (*affordable, *end, *stays)


def _some_kinds(rng: Random, *, has_churn: bool) -> tuple[str, ...]:
    """Choose the kinds of fault that one scenario uses: few, most, or occasionally one or none.

    Usually at least one kind changes the leader. If the scenario already deposes leaders repeatedly (`has_churn`),
    fewer kinds are chosen.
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
    """Choose one of `kinds`. Half of the time the choice is limited to those that change the leader, if there
    are any.
    """
    unseating = tuple(kind for kind in kinds if kind in LEADER_CHANGING)
    return rng.choice(unseating if unseating and rng.random() < 0.5 else kinds)


def _times(rng: Random, context: FaultContext) -> Iterator[float]:
    """Generate the start times of fault episodes."""
    at = rng.uniform(0, context.lifetime / 3)
    for _ in range(one_of(rng, {1: 1, 3: 2, 6: 4, 12: 4, 20: 3, 40: 1})):
        yield milliseconds(at)
        at += gap_s(rng, context)
        if at >= context.lifetime:
            at = rng.uniform(0, context.lifetime)


def _restarts(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Generate restarts of replicas without disks, some so close together that a majority may lose the same state."""
    at = rng.uniform(0, context.lifetime / 2)
    for _ in range(rng.randint(2, 6)):
        after_s = milliseconds(log_uniform(rng, 0.02, 2))
        yield Restart(time=milliseconds(at), replica=pick_replica(rng, context), after_s=after_s)
        at += gap_s(rng, context)


def _within_budget(events: list[AnyEvent], context: FaultContext) -> Iterator[AnyEvent]:
    """Drop the kills that would destroy the majority, and the floods beyond the limit."""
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


def permanent_faults(rng: Random, at: float, spare: int) -> Iterator[AnyEvent]:
    """Generate the faults that start at `at` and never end. `spare` is the number of live replicas beyond a
    majority.

    A minority stays partitioned, paused or dead. A majority can still communicate, so it must satisfy all liveness
    checks, and the minority must not disrupt it.
    """
    kind = one_of(rng, _KINDS)
    if spare < 1 or kind == "nothing":
        return
    match kind:
        case "oneway":
            for _ in range(rng.randint(1, min(spare, 2))):
                yield _oneway(rng, at, one_of(rng, {"leader": 1, "follower": 2}))
        case "link":
            yield CutLink(time=at, a="leader", b="follower", both=rng.random() < 0.7)
        case "split":
            yield one_of(rng, _SPLITS)(time=at)
        case "pause":
            yield Pause(time=at, replica=one_of(rng, {"leader": 2, "follower": 1}))
        case _:
            if spare > 1 and kind == "kill and oneway":
                yield _oneway(rng, at, "follower")
            yield one_of(rng, _KILLS)(time=at)


def _oneway(rng: Random, at: float, replica: str) -> PartOneway:
    return PartOneway(time=at, replica=replica, direction=one_of(rng, {"send_only": 3, "receive_only": 1}))
