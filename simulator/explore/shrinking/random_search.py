"""Random search: several random changes at once, which reach scenarios that no single systematic move does.

Few changes help. But a run is aborted once it has taken as many steps as the best one, so thousands can be tried, and
each success gives the systematic moves a new starting point.
"""

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Final, TypeAlias

from msgspec.structs import replace

from simulator.explore.generation.generator import generate_scenario
from simulator.explore.generation.sampling import milliseconds
from simulator.explore.shrinking.load import with_replicas
from simulator.explore.shrinking.search import Search
from simulator.scenarios.config import Clocks, Config
from simulator.scenarios.events import AnyEvent, KillLeader, PartEnd, PartHard, PartLeader

Change: TypeAlias = Callable[[Search, Config, Random], Config]

_CHANGES_AT_ONCE: Final = (1, 1, 1, 2, 2, 3)
_KEEPS_SEED: Final = 0.4
_SEEDS: Final = 1_000_000
_SLACK: Final = 0.05
_TURNS_BACK: Final = 0.01
_NEAR_S: Final = 0.1
_EARLIEST_S: Final = -1.0
_AFTER_S: Final = 0.5
_GENERIC_FAULTS: Final[tuple[AnyEvent, ...]] = tuple(
    kind(time=0.0) for kind in (KillLeader, PartLeader, PartHard, PartEnd)
)
_SETTINGS: Final[Mapping[str, Sequence[int]]] = {
    "RAFT_THRIFTY": (0, 1),
    "RAFT_BATCH_ENTRIES": (1, 2),
    "RAFT_WINDOW": (1, 2),
    "RAFT_RETRANSMIT_MIN_MS": (5, 20, 100, 300),
    "RAFT_PROBE_MAX_MS": (50, 300, 3000),
    "RAFT_CAMPAIGN_TRIES": (1, 2, 5),
    "RAFT_CLOCK_ERROR_PERCENT": (2, 10, 30),
}
_TIMEOUTS_MS: Final = (150, 300, 600, 1200, 1500, 3000)
_CLOCKS: Final[Sequence[Clocks]] = ("exact", "random", "extreme", "drifting")
_HASTES: Final = (0.0, 0.0, 0.01, 0.1)
_LATENCIES_MS: Final = ((0.05, 0.25), (1.0, 1.05), (0.5, 5.0), (5.0, 10.0))
_DROPS: Final = (0.0, 0.0, 0.05, 0.15, 0.3, 0.5)
_START_WAIT_S: Final = (1.8, 3.5)


def random_search(search: Search, rng: Random, fruitless_max: int) -> None:
    """Mutate the best scenario at random until `fruitless_max` consecutive attempts bring no gain.

    A failure with slightly more steps than the best is accepted as a temporary base, to escape local minima. Raises
    `BudgetExhaustedError`.
    """
    fruitless, here = 0, search.best
    while fruitless < fruitless_max:
        config = here.config
        for _ in range(rng.choice(_CHANGES_AT_ONCE)):
            config = rng.choice(_CHANGES)(search, config, rng)
        seed = here.seed if rng.random() < _KEEPS_SEED else rng.randrange(1, _SEEDS)
        found = search.found(config, seed, round(search.best.steps * (1 + _SLACK)))
        fruitless = 0 if found is not None and search.keep(found) else fruitless + 1
        here = search.best if fruitless == 0 or rng.random() < _TURNS_BACK else found or here


# --- events ----------------------------------------------------------------------------------------------------


def _one_moved(search: Search, config: Config, rng: Random) -> Config:
    """Move one event to a random time, or near its current time, or near another event."""
    events = search.body_of(config)
    if not events:
        return config
    number = rng.randrange(len(events))
    return search.with_body(config, (*events[:number], _moved(search, events, number, rng), *events[number + 1 :]))


def _moved(search: Search, events: tuple[AnyEvent, ...], number: int, rng: Random) -> AnyEvent:
    near = rng.choice((None, events[number].time, rng.choice(events).time))
    at = rng.gauss(near, _NEAR_S) if near is not None else _any_time(search, rng)
    return replace(events[number], time=_within(search, at))


def _one_left_out(search: Search, config: Config, rng: Random) -> Config:
    events = search.body_of(config)
    if not events:
        return config
    number = rng.randrange(len(events))
    return search.with_body(config, (*events[:number], *events[number + 1 :]))


def _half_left_out(search: Search, config: Config, rng: Random) -> Config:
    return search.with_body(config, tuple(event for event in search.body_of(config) if rng.random() < 0.5))


def _one_more(search: Search, config: Config, rng: Random) -> Config:
    """Add a fault: either a copy of one from the original scenario, or a generic leader kill or partition event."""
    pool = search.body_of(search.first.config) or _GENERIC_FAULTS
    event = rng.choice(pool if rng.random() < 0.5 else _GENERIC_FAULTS)
    event = replace(event, time=_within(search, _any_time(search, rng)))
    return search.with_body(config, (*search.body_of(config), event))


def _another_instead(search: Search, config: Config, rng: Random) -> Config:
    return _one_more(search, _one_left_out(search, config, rng), rng)


def _any_time(search: Search, rng: Random) -> float:
    return rng.uniform(_EARLIEST_S, min(search.best.finding.at, search.config.lifetime) + _AFTER_S)


def _within(search: Search, time: float) -> float:
    latest = search.config.lifetime - (0.001 if search.keeps_end else 0.0)
    return milliseconds(min(max(time, _EARLIEST_S), latest))


# --- machines and settings -------------------------------------------------------------------------------------


def _machines_of_another(_: Search, config: Config, rng: Random) -> Config:
    """Take the machines and settings of another generated scenario, since those are mutually consistent."""
    other = generate_scenario(rng.randrange(_SEEDS))
    kept = {name: value for name, value in config.environment.items() if name.startswith("RAFT_SNAPSHOT")}
    generated = {name: value for name, value in other.environment.items() if not name.startswith("RAFT_SNAPSHOT")}
    return replace(config, environment={**generated, **kept}, virtual=other.virtual)


def _setting_left_out(_: Search, config: Config, rng: Random) -> Config:
    if not config.environment:
        return config
    name = rng.choice(sorted(config.environment))
    return replace(config, environment={each: of for each, of in config.environment.items() if each != name})


def _another_setting(_: Search, config: Config, rng: Random) -> Config:
    name = rng.choice(sorted(_SETTINGS))
    return replace(config, environment={**config.environment, name: str(rng.choice(_SETTINGS[name]))})


def _other_elections(_: Search, config: Config, rng: Random) -> Config:
    """Choose election settings with few heartbeats per timeout and few campaign retries."""
    least = rng.choice(_TIMEOUTS_MS)
    settings = {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": least,
        "RAFT_ELECTION_TIMEOUT_MAX_MS": round(least * rng.uniform(1.05, 2)),
        "RAFT_HEARTBEAT_MS": least // 3,
        "RAFT_PROBE_MAX_MS": least // 3,
        "RAFT_CAMPAIGN_RETRY_MS": min(least, 300),
        "RAFT_CAMPAIGN_TRIES": rng.choice((1, 2)),
    }
    changed = {name: str(value) for name, value in settings.items()}
    return replace(config, environment={**config.environment, **changed})


def _other_machines(_: Search, config: Config, rng: Random) -> Config:
    changes: list[Mapping[str, object]] = [
        {"clocks": rng.choice(_CLOCKS)},
        {"haste": rng.choice(_HASTES)},
        {"latency_ms": rng.choice(_LATENCIES_MS)},
        {"storage": rng.choice(("memory", "synced"))},
    ]
    return replace(config, virtual=replace(config.virtual, **rng.choice(changes)))


# --- workload and cluster --------------------------------------------------------------------------------------


def _other_load(_: Search, config: Config, rng: Random) -> Config:
    fewer = [
        count for count in (1, 2, 3, 4, 6, 8, config.requests // 2, config.requests - 1) if 0 < count < config.requests
    ]
    changes: list[Mapping[str, object]] = [
        {"mix": rng.choice((0.0, 0.2, 0.5, 0.8, 1.0))},
        {"shared_keys": rng.choice((0, 1, 2))},
        {"burst": 0 if config.burst else min(config.requests, 1024)},
        {"repeats": rng.choice((0.0, 30.0, 100.0))},
        *({"requests": count, "burst": min(config.burst, count)} for count in fewer),
    ]
    return replace(config, **rng.choice(changes))


def _other_loss(_: Search, config: Config, rng: Random) -> Config:
    return replace(config, drops=rng.choice(_DROPS))


def _other_start(_: Search, config: Config, rng: Random) -> Config:
    return replace(config, start_wait=round(rng.uniform(*_START_WAIT_S), 1), late_start=None)


def _on_disk_or_not(_: Search, config: Config, _rng: Random) -> Config:
    return replace(config, durable=not config.durable)


def _fewer_replicas(search: Search, config: Config, rng: Random) -> Config:
    return with_replicas(search, config, max(3, config.replicas - rng.randint(1, 2)), spread=rng.random() < 0.5)


def _nothing(_: Search, config: Config, _rng: Random) -> Config:
    """Leave the scenario unchanged, so that only the seed varies."""
    return config


_CHANGES: Final[tuple[Change, ...]] = (
    _one_moved,
    _one_moved,
    _one_moved,
    _one_left_out,
    _half_left_out,
    _one_more,
    _another_instead,
    _machines_of_another,
    _setting_left_out,
    _another_setting,
    _other_elections,
    _other_machines,
    _other_load,
    _other_load,
    _other_loss,
    _other_start,
    _on_disk_or_not,
    _fewer_replicas,
    _nothing,
    _nothing,
)
