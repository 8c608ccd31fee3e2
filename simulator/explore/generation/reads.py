"""The read mode of generated Redis clusters, and the pauses with a stopped clock that only majority reads tolerate."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from actors.settings import settings_from
from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, Flood, PartEnd, PartLeader, Pause, Resume, Unseat

_MAJORITY: Final = 1 / 3
"""The share of scenarios in which a majority confirms reads; the others use leases."""
_SALT: Final = 432336
"""Any number would do. This one leaves lease reads to the rare seeds in `tests/mutants/seeds.json`."""
_STOPS_CLOCK: Final = 0.8
"""The share of their pauses that stop the clock."""
_PAUSED_LEADERS: Final = 0.3
"""The share of them in which leaders are also paused until they are replaced."""
_REPLICAS_MIN: Final = 3
"""A smaller cluster cannot replace a paused leader."""


def with_read_mode(seed: int, config: Config) -> Config:
    """`config` with lease reads, unchanged, or with majority reads and stopped clocks.

    The choice has its own random numbers, so it changes nothing else that the seed generates.
    """
    rng = Random(f"{seed}/read mode {_SALT}")
    if rng.random() >= _MAJORITY:
        return config
    events = [_with_stopped_clock(rng, event) for event in config.extra_events]
    if (config.founders or config.replicas) >= _REPLICAS_MIN and rng.random() < _PAUSED_LEADERS:
        events += _paused_leaders(rng, config)
    return replace(
        config,
        environment={**config.environment, "RAFT_LEASE_READS": "0"},
        extra_events=tuple(sorted(events, key=lambda event: event.time)),
    )


def _with_stopped_clock(rng: Random, event: AnyEvent) -> AnyEvent:
    match event:
        case Pause() | Unseat(way="pause") if rng.random() < _STOPS_CLOCK:
            return replace(event, stops_clock=True)
        case _:
            return event


def _paused_leaders(rng: Random, config: Config) -> Iterator[AnyEvent]:
    """Pause each leader with its clock while another is elected, then send it requests before it hears of that.

    The partition stands for the messages that a paused machine loses: TCP retransmits them some time after the pause.
    """
    settings = settings_from(config.environment)
    least_s, longest_s = settings.election_timeout_min_ms / 1000, settings.election_timeout_max_ms / 1000
    at = rng.uniform(0, config.lifetime / 3)
    while (resumed := at + rng.uniform(1.2, 2) * longest_s) + least_s < config.lifetime:
        yield Pause(time=milliseconds(at), stops_clock=True)
        yield PartLeader(time=milliseconds(at))
        yield Flood(time=milliseconds(resumed - least_s / 4), requests=rng.randint(4, 12))
        yield Resume(time=milliseconds(resumed))
        yield Flood(time=milliseconds(resumed), requests=rng.randint(8, 16))
        yield PartEnd(time=milliseconds(resumed + least_s / 2))
        at = resumed + least_s + rng.uniform(0.1, 2)
