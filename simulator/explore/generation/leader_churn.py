"""Leader churn: successive leaders are isolated or paused, then restored, while clients write.

Most of Raft's hard cases arise at leader changes: split votes, truncation of unreplicated log suffixes, and replies
that arrive in a later term. One or two changes show little of this, so here elections follow one another as fast as
they can.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.context import FaultContext, kind_of_message, slowdown
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Tests, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Delay,
    Drops,
    Duplicate,
    Flood,
    Heal,
    PartEnd,
    PartHard,
    PartLeader,
    PartOneway,
    Pause,
    Resume,
    Unseat,
)

_WRITES_MIN_FLOOD: Final = 50
"""Minimum `flood_max` (the extra requests that a scenario can absorb at once) for adding small bursts of writes."""
_LATE_S_MAX: Final = 3.0
_UNHEARD_FROM_S: Final = 3.5
_UNHEARD_ELECTIONS: Final = 10


def leader_churn(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Depose leaders for a period: at fixed times, right after each election, or both."""
    at = rng.uniform(0, context.lifetime / 2)
    yield from _message_faults(rng, milliseconds(at), min(4 * context.election_s[1], _LATE_S_MAX) * 1000)
    how = one_of(rng, {"by the clock": 3, "as they lead": 4, "both": 2})
    if how != "by the clock":
        yield _unseat(rng, context, milliseconds(at))
    if how != "as they lead":
        yield from _at_fixed_times(rng, context, at)


def final_isolation(rng: Random, context: FaultContext) -> Iterator[AnyEvent]:
    """Just before the final healing, let a leader accept writes that it cannot replicate, with no writes afterwards."""
    at = context.lifetime - log_uniform(rng, 0.1, min(3 * context.election_s[1], context.lifetime))
    yield PartOneway(time=milliseconds(at), direction="receive_only")
    if context.flood_max >= _WRITES_MIN_FLOOD:
        yield Flood(time=milliseconds(at + log_uniform(rng, 0.001, 0.05)), requests=rng.randint(2, 12))


def unreplicated_writes(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate situation `unheard`: all appends are lost, leaders keep changing, and one of them accepts a few writes.

    After healing, the final leader has a shorter log than the replica that accepted the writes, and no further writes
    arrive.
    """
    least_ms, latency_ms = rng.choice((150, 300)), rng.uniform(0.3, 5)
    over = round(_UNHEARD_FROM_S + _UNHEARD_ELECTIONS * least_ms / 1000, 3)
    asked = _UNHEARD_FROM_S + rng.uniform(2, 6) * least_ms / 1000
    return Config(
        lifetime=over,
        replicas=one_of(rng, {3: 2, 5: 1}),
        requests=10,
        mix=0.1,
        burst=10,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        environment={
            "RAFT_ELECTION_TIMEOUT_MIN_MS": str(least_ms),
            "RAFT_ELECTION_TIMEOUT_MAX_MS": str(2 * least_ms),
            "RAFT_HEARTBEAT_MS": str(least_ms // 5),
        },
        virtual=Virtual(latency_ms=(round(latency_ms, 2), round(2 * latency_ms, 2))),
        extra_events=(
            Flood(time=1.0, requests=40),  # the first burst finds no key to read, and a history needs gets
            Drops(time=_UNHEARD_FROM_S, rate=1.0, only="append"),
            Flood(time=milliseconds(asked), requests=rng.randint(1, 4)),
            Heal(time=over),
            Resume(time=over),
        ),
        tests=tests,
    )


def _unseat(rng: Random, context: FaultContext, at: float) -> Unseat:
    """Depose each leader for a random duration, mostly within milliseconds of its election, before peers learn
    of it.
    """
    least_ms, most_ms = (1000 * each for each in context.election_s)
    return Unseat(
        time=at,
        way=one_of(rng, {"split": 5, "hard": 2, "oneway": 3, "pause": 2}),
        after_ms=round(log_uniform(rng, 0.5, least_ms), 1),
        lasts_ms=round(log_uniform(rng, least_ms / 2, 5 * most_ms), 1),
        times=one_of(rng, {6: 2, 12: 3, 24: 2}),
        flood=rng.randint(2, 12) if context.flood_max >= _WRITES_MIN_FLOOD and rng.random() < 0.7 else 0,
    )


def _at_fixed_times(rng: Random, context: FaultContext, at: float) -> Iterator[AnyEvent]:
    """Depose leaders at fixed times, regardless of the cluster's state, and undo all these faults afterwards."""
    least_s, most_s = context.election_s
    for _ in range(one_of(rng, {3: 2, 6: 3, 12: 2})):
        yield _leader_fault(rng, milliseconds(at))
        if context.flood_max >= _WRITES_MIN_FLOOD and rng.random() < 0.5:
            yield Flood(time=milliseconds(at + log_uniform(rng, 0.001, least_s)), requests=rng.randint(2, 12))
        at += log_uniform(rng, least_s / 3, 2 * most_s)
        if rng.random() < 0.85:
            yield PartEnd(time=milliseconds(at))
            yield Resume(time=milliseconds(at))
        at += log_uniform(rng, 0.001, most_s)
    yield PartEnd(time=milliseconds(at))
    yield Resume(time=milliseconds(at))


def _message_faults(rng: Random, at: float, longest_ms: float) -> Iterator[AnyEvent]:
    """Duplicate, delay and drop messages until the final healing, so that some arrive in a later term."""
    if rng.random() < 0.6:
        yield _duplicate(rng, at, longest_ms)
    if rng.random() < 0.4:
        yield _delay(rng, at, longest_ms)
    if rng.random() < 0.4:
        yield slowdown(rng, at, longest_ms)
    if rng.random() < 0.4:
        only = kind_of_message(rng)
        yield Drops(time=at, rate=round(log_uniform(rng, 0.02, 0.9 if only else 0.4), 2), only=only)


def _duplicate(rng: Random, at: float, longest_ms: float) -> Duplicate:
    """Duplicate many messages of all types, or most of one type: often acknowledgements, whose effect lasts longest."""
    only = "append_accepted" if rng.random() < 0.4 else kind_of_message(rng)
    rate = round(rng.uniform(0.3, 1.0) if only else rng.uniform(0.05, 0.5), 2)
    return Duplicate(time=at, rate=rate, max_ms=round(log_uniform(rng, longest_ms / 10, longest_ms), 1), only=only)


def _delay(rng: Random, at: float, longest_ms: float) -> Delay:
    """Delay a few messages of all types, or many of one type."""
    only = kind_of_message(rng)
    rate = round(rng.uniform(0.05, 0.8) if only else rng.uniform(0.02, 0.3), 2)
    max_ms = round(log_uniform(rng, longest_ms / 8, longest_ms), 1) if only else round(longest_ms, 1)
    return Delay(time=at, rate=rate, min_ms=0.0, max_ms=max_ms, tail=rng.random() < 0.5, only=only)


def _leader_fault(rng: Random, at: float) -> AnyEvent:
    match one_of(rng, {"split": 4, "hard": 2, "oneway": 3, "pause": 2}):
        case "split":
            return PartLeader(time=at)
        case "hard":
            return PartHard(time=at)
        case "oneway":
            return PartOneway(time=at, direction=one_of(rng, {"send_only": 2, "receive_only": 1}))
        case _:
            return Pause(time=at)
