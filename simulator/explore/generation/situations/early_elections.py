"""Situation `usurpers`: a leader is isolated while another replica is already campaigning, and clients keep reading.

A lease is safe because followers refuse to vote for the minimum election timeout after hearing from the leader.
Elections usually start later than that, which hides a slightly too long lease, or a voter that forgets to wait. Here
one replica lost its link to the leader earlier and campaigns continuously, so it is elected as soon as the voters allow
(Raft §6, thesis §6.4.1).
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds, one_of
from simulator.scenarios.config import Config, Tests, Virtual
from simulator.scenarios.events import AnyEvent, CutLink, Flood, Heal, PartEnd, PartLeader, Restart, Resume

_LEAST_MS: Final = (700, 1100)
_SPREAD_MS: Final = 60
"""Width of the election timeout range in ms. It is narrow, so that a rejected candidate retries soon."""
_LIFETIME_S: Final = 14.0
_WRONG_CLOCKS_PERCENT: Final = 30
_FLOODS: Final = 5


def early_elections(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate a scenario with several such partitions, combined with follower restarts or with maximum clock error."""
    least = rng.randint(*_LEAST_MS)
    restarts = rng.random() < 0.5
    environment = {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": str(least),
        "RAFT_ELECTION_TIMEOUT_MAX_MS": str(least + _SPREAD_MS),
        "RAFT_HEARTBEAT_MS": str(least // 7),
        "RAFT_CAMPAIGN_RETRY_MS": "30",
        "RAFT_CAMPAIGN_TRIES": "1",
    }
    if not restarts:
        environment["RAFT_CLOCK_ERROR_PERCENT"] = str(_WRONG_CLOCKS_PERCENT)
    return Config(
        lifetime=_LIFETIME_S,
        replicas=one_of(rng, {3: 5, 5: 1}),
        requests=rng.randint(10, 50),
        mix=round(rng.uniform(0.4, 0.6), 2),
        shared_keys=rng.randint(1, 2),
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        durable=restarts,
        environment=environment,
        virtual=Virtual(
            latency_ms=(0.1, round(rng.uniform(0.3, 3), 1)),
            clocks="random" if restarts else one_of(rng, {"extreme": 3, "drifting": 1}),
        ),
        extra_events=(*_rounds(rng, least / 1000, restarts=restarts), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
    )


def _rounds(rng: Random, least_s: float, *, restarts: bool) -> Iterator[AnyEvent]:
    """Repeat: cut one follower off from the leader, then isolate the leader, then heal the network."""
    at = 1.0
    while at < _LIFETIME_S - 4 * least_s:
        yield CutLink(time=milliseconds(at), a="leader", b="follower")
        cut = at + rng.uniform(0.1, 1.6) * least_s
        yield PartLeader(time=milliseconds(cut))
        if restarts:
            yield Restart(time=milliseconds(cut + 0.001), replica="random", after_s=0.001)
        end = cut + rng.uniform(1.0, 1.4) * least_s
        for _ in range(_FLOODS):
            yield Flood(time=milliseconds(rng.uniform(cut, end)), requests=rng.randint(3, 8))
        yield PartEnd(time=milliseconds(end))
        at = end + rng.uniform(0.5, 1.5) * least_s
