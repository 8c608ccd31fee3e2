"""Shrinking moves that reset a scenario's machines, replica settings and workload to their simplest values."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final, TypeAlias

from msgspec.structs import replace

from simulator.explore.shrinking.search import Search
from simulator.explore.shrinking.size import PLAIN_REDIS
from simulator.scenarios.config import Config, Virtual

_START_WAITS_S: Final = (2.2, 2.5, 3.0, 3.5)
"""Candidate times of the first request, in seconds. A leader is rarely elected before the earliest."""

_ELECTION: Final = "RAFT_ELECTION"
_SNAPSHOT: Final = "RAFT_SNAPSHOT"

_SETTLED_SOONER: Final[tuple[Mapping[str, str], ...]] = (
    {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": "1500",
        "RAFT_ELECTION_TIMEOUT_MAX_MS": "1600",
        "RAFT_HEARTBEAT_MS": "500",
        "RAFT_PROBE_MAX_MS": "500",
    },
    {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": "1200",
        "RAFT_ELECTION_TIMEOUT_MAX_MS": "1250",
        "RAFT_HEARTBEAT_MS": "400",
        "RAFT_PROBE_MAX_MS": "400",
    },
)
"""Settings under which the liveness bound spans few heartbeats, and therefore few steps."""

Change: TypeAlias = Callable[[Config], Config]


def reset_all_settings(search: Search) -> None:
    """Try resetting all settings and machines to their defaults at once."""
    config = search.config
    plain = replace(config, environment={}, virtual=Virtual(clocks="exact"), drops=0.0, late_start=None, repeats=0.0)
    search.attempt(plain)
    search.attempt(replace(search.config, virtual=Virtual(clocks="exact")))
    search.attempt(replace(search.config, environment={}))


def reset_each_setting(search: Search) -> None:
    """Try resetting each setting separately."""
    for change in _changes(search.config):
        search.attempt(change(search.config))


def earlier_requests(search: Search) -> None:
    """Try sending the first request as soon as there can be a leader."""
    for start_wait in _START_WAITS_S:
        if start_wait < search.config.start_wait and search.attempt(replace(search.config, start_wait=start_wait)):
            return


def shorter_liveness_bound(search: Search) -> None:
    """For a liveness failure, try settings under which the liveness bound expires after few heartbeats."""
    for settings in _SETTLED_SOONER if search.keeps_end else ():
        kept = {name: value for name, value in search.config.environment.items() if not name.startswith(_ELECTION)}
        search.attempt(replace(search.config, environment={**kept, **settings}), 2 * search.seeds)


def _changes(config: Config) -> Iterator[Change]:
    """Yield functions that each simplify one aspect of whichever scenario they are applied to."""
    yield from (partial(_without, prefix=prefix) for prefix in (_ELECTION, _SNAPSHOT, *config.environment))
    yield partial(_with_virtual, clocks="exact")
    yield partial(_with_virtual, storage="memory")
    yield partial(_with_virtual, haste=0.0)
    yield partial(_with_virtual, latency_ms=Virtual().latency_ms)
    yield partial(replace, drops=0.0)
    yield partial(replace, late_start=None)
    yield partial(replace, repeats=0.0)
    yield partial(replace, cas=0.0)
    yield from (partial(replace, value_size=size) for size in (8, 32) if size < config.value_size)
    yield from (partial(replace, shared_keys=keys) for keys in (1, 0, 2))
    yield from (partial(replace, mix=mix) for mix in (0.0, 1.0, 0.5, 0.8))
    if config.redis is not None:
        yield partial(replace, redis=PLAIN_REDIS)
        for name in PLAIN_REDIS.__struct_fields__:
            yield partial(_with_redis, **{name: getattr(PLAIN_REDIS, name)})


def _without(config: Config, *, prefix: str) -> Config:
    """Remove the settings whose names start with `prefix`. The heartbeat setting goes with the election settings."""
    gone = (prefix, "RAFT_HEARTBEAT") if prefix == _ELECTION else (prefix,)
    kept = {name: value for name, value in config.environment.items() if not name.startswith(gone)}
    return replace(config, environment=kept)


def _with_redis(config: Config, **wishes: object) -> Config:
    return config if config.redis is None else replace(config, redis=replace(config.redis, **wishes))


def _with_virtual(config: Config, **machines: object) -> Config:
    return replace(config, virtual=replace(config.virtual, **machines))
