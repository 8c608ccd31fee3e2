"""Fault episodes: one generator per kind of fault, which starts the fault and usually ends it later."""

from collections.abc import Callable, Iterator
from random import Random
from typing import Final, TypeAlias

from simulator.explore.generation.context import (
    FaultContext,
    fault_end,
    gap_s,
    kind_of_message,
    pick_replica,
    short_s,
    slowdown,
)
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import (
    CORRUPTIONS,
    AnyEvent,
    Buffers,
    Corrupt,
    CutLink,
    Delay,
    Drops,
    Duplicate,
    Flood,
    Heal,
    Hostile,
    KillLeader,
    KillNonLeader,
    LateTimers,
    PartEasy,
    PartEnd,
    PartHard,
    PartLeader,
    PartOneway,
    PartStar,
    Pause,
    Reorder,
    Resume,
    Slow,
)

Episode: TypeAlias = Callable[[Random, FaultContext, float], Iterator[AnyEvent]]
"""Generator of one fault's events from a start time. The caller discards events after the scenario's lifetime."""


# --- replicas --------------------------------------------------------------------------------------------------


def _kill_leader(_rng: Random, _stage: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield KillLeader(time=at)


def _kill_non_leader(_rng: Random, _stage: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield KillNonLeader(time=at)


def _pause(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    """Pause a replica, usually the leader, for less than a lease or much longer; sometimes pause a second one too.

    Clients wait for the replica that they consider the leader, so a partition is sometimes added to make them look for
    another.
    """
    yield Pause(time=at, replica=pick_replica(rng, context))
    end = at + short_s(rng, context)
    if rng.random() < 0.3:
        yield Pause(time=milliseconds(rng.uniform(at, end)), replica=pick_replica(rng, context))
    if rng.random() < 0.3:
        yield PartHard(time=milliseconds(rng.uniform(at, end)))
        yield PartEnd(time=milliseconds(end + rng.uniform(-0.1, 0.1)))
    yield Resume(time=milliseconds(end))


# --- partitions ------------------------------------------------------------------------------------------------


def _split(event: type[PartEasy | PartHard | PartLeader]) -> Episode:
    """Build an episode of partitions that heal, and often recur just as the two sides begin to converge."""

    def split(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
        for _ in range(one_of(rng, {1: 5, 2: 3, 4: 1})):
            yield event(time=milliseconds(at))
            at += short_s(rng, context)
            if rng.random() < 0.85:
                yield PartEnd(time=milliseconds(at))
            at += gap_s(rng, context)

    return split


def _part_oneway(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    """Let one or two replicas only send or only receive."""
    for _ in range(one_of(rng, {1: 3, 2: 1})):
        yield PartOneway(
            time=milliseconds(at),
            replica=pick_replica(rng, context),
            direction=one_of(rng, {"send_only": 1, "receive_only": 1}),
        )
        at += gap_s(rng, context)
    yield from _part_end(rng, context, at)


def _part_star(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield PartStar(time=at, replica=pick_replica(rng, context))
    yield from _part_end(rng, context, at)


def _cut_link(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    """Cut several individual links, one after another."""
    for _ in range(rng.randint(1, len(context.names))):
        a, b = rng.sample(context.names, 2)
        ends = one_of(rng, {("leader", "follower"): 3, ("follower", "leader"): 1, (str(a), str(b)): 3})
        yield CutLink(time=milliseconds(at), a=ends[0], b=ends[1], both=rng.random() < 0.5)
        at += log_uniform(rng, 0.001, 0.3)
    yield from _part_end(rng, context, at)


def _part_end(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield PartEnd(time=milliseconds(at + short_s(rng, context)))


def _heal(_rng: Random, _stage: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield Heal(time=at)


# --- messages --------------------------------------------------------------------------------------------------


def _drops(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    only = kind_of_message(rng)
    yield Drops(time=at, rate=round(log_uniform(rng, 0.1, 0.9) if only else log_uniform(rng, 0.02, 0.6), 2), only=only)
    yield Drops(time=fault_end(rng, context, at), rate=0.0)


def _duplicate(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    rate = round(rng.uniform(0.05, 0.6), 2)
    max_ms = round(log_uniform(rng, 1, 2000), 1)
    yield Duplicate(time=at, rate=rate, max_ms=max_ms, only=kind_of_message(rng))
    yield Duplicate(time=fault_end(rng, context, at), rate=0.0)


def _delay(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    max_ms = round(log_uniform(rng, 2, 2000), 1)
    yield Delay(
        time=at,
        rate=one_of(rng, {1.0: 2, round(rng.uniform(0.02, 0.5), 2): 3}),
        min_ms=round(max_ms * one_of(rng, {0.0: 2, 0.1: 1, 0.9: 1}), 1),
        max_ms=max_ms,
        tail=rng.random() < 0.4,
        only=kind_of_message(rng),
    )
    yield Delay(time=fault_end(rng, context, at), rate=0.0)


def _reorder(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    rate = round(rng.uniform(0.05, 0.6), 2)
    yield Reorder(time=at, rate=rate, max_ms=round(log_uniform(rng, 5, 500), 1))
    yield Reorder(time=fault_end(rng, context, at), rate=0.0)


def _corrupt(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    kinds = CORRUPTIONS if rng.random() < 0.5 else (rng.choice(CORRUPTIONS),)
    yield Corrupt(time=at, rate=round(log_uniform(rng, 0.01, 0.3), 3), kinds=kinds)
    yield Corrupt(time=fault_end(rng, context, at), rate=0.0)


def _hostile(rng: Random, _stage: FaultContext, at: float) -> Iterator[AnyEvent]:
    """Send malformed datagrams to the replicas, only briefly: they cost as much as valid ones and add little
    variety.
    """
    yield Hostile(time=at, per_second=float(round(log_uniform(rng, 5, 100))))
    yield Hostile(time=milliseconds(at + rng.uniform(0.2, 2)), per_second=0.0)


# --- the machines ----------------------------------------------------------------------------------------------


def _slow(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield slowdown(rng, at, log_uniform(rng, 1, 500))
    yield Slow(time=fault_end(rng, context, at), rate=0.0)


def _late_timers(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield LateTimers(time=at, max_ms=round(log_uniform(rng, 1, 1000), 1))
    yield LateTimers(time=fault_end(rng, context, at), max_ms=0.0)


def _buffers(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    yield Buffers(time=at, datagrams=one_of(rng, {1: 1, 2: 1, 4: 1, 16: 1}))
    yield Buffers(time=fault_end(rng, context, at), datagrams=0)


def _flood(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    requests = 1000 if rng.random() < 0.03 else rng.randint(50, 300)
    if context.flood_max >= 50:
        yield Flood(time=at, requests=min(requests, context.flood_max))


EPISODES: Final[dict[str, Episode]] = {
    "kill_leader": _kill_leader,
    "kill_non_leader": _kill_non_leader,
    "pause": _pause,
    "part_easy": _split(PartEasy),
    "part_hard": _split(PartHard),
    "part_leader": _split(PartLeader),
    "part_oneway": _part_oneway,
    "part_star": _part_star,
    "cut_link": _cut_link,
    "heal": _heal,
    "drops": _drops,
    "duplicate": _duplicate,
    "delay": _delay,
    "reorder": _reorder,
    "corrupt": _corrupt,
    "hostile": _hostile,
    "slow": _slow,
    "late_timers": _late_timers,
    "buffers": _buffers,
    "flood": _flood,
}
"""All kinds of fault, by name. Each scenario uses a subset."""

LEADER_CHANGING: Final = ("kill_leader", "pause", "part_hard", "part_leader", "part_oneway", "part_star", "cut_link")
"""Fault kinds that are likely to cause a leader change. Other faults matter most during one."""
