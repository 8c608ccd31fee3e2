"""Validation of the value ranges and field combinations of a configuration whose types are already checked."""

from collections.abc import Iterator
from typing import Final

from simulator.scenarios.config import Config, Redis, Thresholds, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Buffers,
    Caption,
    ChangeMembers,
    Corrupt,
    CutLink,
    Delay,
    DiskError,
    DiskFault,
    DiskFlip,
    DiskFull,
    DiskHang,
    DiskMisdirect,
    Drops,
    Duplicate,
    Flood,
    HandOver,
    Hostile,
    LateTimers,
    PartLeader,
    PartOneway,
    PartStar,
    Pause,
    Reorder,
    ResetConnections,
    Restart,
    RestartAll,
    Resume,
    Slow,
    StoreHang,
    Unseat,
    VirtualEvent,
    Wipe,
    type_of,
)
from simulator.scenarios.ids import NodeId, replica_ids

RANGES: Final[dict[str, tuple[float, float]]] = {
    "lifetime": (5, 3600),
    "replicas": (3, 21),
    "requests": (1, 1_000_000),
    "mix": (0, 1),
    "drops": (0, 1),
    "start_wait": (0, 600),
    "end_wait": (0, 600),
    "max_packets": (1, 10_000_000),
    "seed": (0, 2**63 - 1),
    "value_size": (8, 60_000),
    "shared_keys": (0, 10_000),
    "burst": (0, 1024),
    "repeats": (0, 100),
    "cas": (0, 100),
    "founders": (0, 21),
}
_CAS_VALUE_SIZE_MAX: Final = 30_000
"""Maximum length of a value if there is `cas`, whose datagram holds two values."""
_FRACTIONS: Final = (
    "maximum_get_fail_fraction",
    "maximum_put_fail_fraction",
    "maximum_get_generation_fail_fraction",
    "maximum_appends_batched_fraction",
)
_BENCHMARKS: Final = ("total_msgs", "failures", "duplicates", "median_latency")
_MILLISECONDS: Final = (0, 60_000)
EVENT_RANGES: Final[dict[str, tuple[float, float]]] = {
    "rate": (0, 1),
    "min_ms": _MILLISECONDS,
    "max_ms": _MILLISECONDS,
    "per_second": (0, 10_000),
    "requests": (1, 10_000),
    "after_ms": _MILLISECONDS,
    "lasts_ms": _MILLISECONDS,
    "times": (0, 1_000),
    "flood": (0, 10_000),
    "after_s": (0, 600),
    "peers": (1, 21),
    "datagrams": (0, 100_000),
}
_REDIS_RANGES: Final[dict[str, tuple[float, float]]] = {
    "clients": (1, 1000),
    "pipeline": (1, 1000),
    "transactions": (0, 100),
    "scripts": (0, 100),
    "expiry": (0, 100),
    "members": (0, 100),
    "ranked": (0, 100),
    "waiting": (0, 100),
    "streams": (0, 100),
    "inline_hashes": (0, 100),
    "inline_collections": (0, 100),
    "rewrites": (0, 100),
    "short_lived": (0, 100),
    "logins": (0, 100),
    "hard_names": (0, 100),
    "bursts": (0, 100),
    "function_calls": (0, 100),
    "presence": (0, 100),
    "breaks": (0, 100),
    "slow": (0, 100),
    "dates_apart_s": (0, 1_000_000_000),
    "edits": (0, 100),
    "wrong_clocks_s": (0, 1_000_000_000),
    "large": (0, 100),
    "work_ms": (0, 10),
    "resumable": (0, 100),
    "timeout_s": (1, 100),
    "nested_frames": (0, 100),
    "object_calls": (0, 100),
    "disk_bytes": (0, 10**12),
    "timeouts": (0, 200),
    "scrub_s": (0, 100),
    "wrong_data": (0, 100),
    "password_changes": (0, 1),
}
_NEED_DATA_VERSION: Final = ("streams", "resumable", "inline_hashes", "inline_collections", "object_calls", "timeouts")
TIMEOUTS_WORK_MS: Final = 0.1
_CAPTION_MAX: Final = 200
_DESCRIPTIONS: Final = ("leader", "follower", "random")


def problems(config: Config) -> Iterator[str]:
    """Yield an error message for each value that is out of range or conflicts with another."""
    for field, (low, high) in RANGES.items():
        yield from _outside(field, getattr(config, field), low, high)
    for field in _FRACTIONS:
        yield from _outside(f"tests.{field}", getattr(config.tests, field), 0, 1)
    for field in _BENCHMARKS:
        for value in getattr(config.tests.benchmarks, field) or ():
            yield from _outside(f"tests.benchmarks.{field}", value, 0, 1e12)
        yield from _falling(f"tests.benchmarks.{field}", getattr(config.tests.benchmarks, field))
    yield from _environment_problems(config)
    yield from _virtual_problems(config.virtual)
    yield from _redis_problems(config)
    yield from _founders_problems(config)
    yield from _older_copy_problems(config)
    if config.cas and (not config.shared_keys or config.redis is not None or config.value_size > _CAS_VALUE_SIZE_MAX):
        yield f"`cas` requires `shared_keys`, no `redis`, and a `value_size` of at most {_CAS_VALUE_SIZE_MAX:,}."
    known = replica_ids(config.replicas)
    if config.late_start is not None:
        yield from _outside("late_start.delay", config.late_start.delay, 0, 600)
        yield from _not_among("late_start.replica", config.late_start.replica, (), known)
    for name, events in (("events", config.events), ("extra_events", config.extra_events)):
        for number, event in enumerate(events):
            yield from _event_problems(f"{name}[{number}]", event, config.lifetime, known)
            if isinstance(event, Wipe | DiskFault) and not config.durable:
                yield f"`{name}[{number}]` is {type_of(event)}, which requires `durable` replicas."


def _older_copy_problems(config: Config) -> Iterator[str]:
    if (at := config.virtual.older_copies_at) is not None:
        yield from _outside("virtual.older_copies_at", at, 0, config.lifetime)
        if not config.has_configuration or config.founders:
            yield "`virtual.older_copies_at` requires `redis` and `durable`, and fixed members that keep their disks."


def _founders_problems(config: Config) -> Iterator[str]:
    if config.founders > config.replicas:
        yield f"`founders` is {config.founders}, but there are only {config.replicas} replicas."
    if config.founders and (config.redis is None or not config.durable):
        yield "`founders` requires `redis` and `durable`: only Redis nodes with disks can change membership."
    if config.founders and any(isinstance(event, Wipe) for event in config.all_events):
        yield "`founders` cannot be combined with wipe events: a wiped node must join as a new member."
    if not config.founders and any(isinstance(event, ChangeMembers) for event in config.all_events):
        yield "a change_members event requires `founders`; without it, membership is fixed."


def virtual_only(config: Config) -> str | None:
    """Name the first feature that requires virtual time (Redis clients or an event); return None if there is none."""
    if config.redis is not None:
        return "it has `redis`"
    for name, events in (("events", config.events), ("extra_events", config.extra_events)):
        for number, event in enumerate(events):
            if isinstance(event, VirtualEvent):
                return f"`{name}[{number}]` is {type_of(event)}"
            if isinstance(event, Pause | Unseat) and event.stops_clock:
                return f"`{name}[{number}]` has `stops_clock`"
    return None


def _environment_problems(config: Config) -> Iterator[str]:
    for name, value in config.environment.items():
        if not name or "=" in name or "\0" in name:
            yield f"`environment` names {name!r}, which is not a valid variable name."
        elif "\0" in value:
            yield f"`environment` gives {name} a value with a NUL character, which is not allowed."
        elif name == "RAFT_TRAIL":
            yield "`environment` names RAFT_TRAIL; set the trail directory on the command line instead."
        elif name == "RAFT_DATA":
            yield "`environment` names RAFT_DATA; set `durable` instead, which gives each run its own directory."


def _virtual_problems(virtual: Virtual) -> Iterator[str]:
    low, high = virtual.latency_ms
    for value in (low, high):
        yield from _outside("virtual.latency_ms", value, *_MILLISECONDS)
    if low > high:
        yield f"`virtual.latency_ms` is {low:g}, {high:g}; the second must not be below the first."
    yield from _outside("virtual.tick_ms", virtual.tick_ms, *_MILLISECONDS)
    yield from _outside("virtual.lease_readers", virtual.lease_readers, 0, 21)
    yield from _outside("virtual.short_timeouts", virtual.short_timeouts, 0, 21)
    yield from _outside("virtual.haste", virtual.haste, 0, 0.99)
    yield from _outside("virtual.date_back_s", virtual.date_back_s, 0, 1_000_000_000)


def _redis_problems(config: Config) -> Iterator[str]:
    if config.redis is None:
        if any(isinstance(event, StoreHang) for event in config.all_events):
            yield "a store_hang event requires `redis`: only server nodes have a store."
        return
    for field, (low, high) in _REDIS_RANGES.items():
        yield from _outside(f"redis.{field}", getattr(config.redis, field), low, high)
    if any(isinstance(event, Hostile) for event in config.all_events):
        yield "`redis` cannot be combined with hostile events: Redis nodes use connections, not datagrams."
    yield from _data_version_problems(config, config.redis)
    if config.redis.disk_bytes and not config.durable:
        yield "`redis.disk_bytes` requires `durable`."
    if config.redis.without_sessions and not config.redis.resumable:
        yield "`redis.without_sessions` requires `redis.resumable`."
    yield from _control_problems(config, config.redis)
    yield from _timeout_problems(config.redis)
    yield from _burst_problems(config, config.redis)
    if config.redis.wrong_clocks_s and (config.founders or config.redis.dates_apart_s):
        yield "`redis.wrong_clocks_s` needs a fixed minority, so it excludes `founders` and `redis.dates_apart_s`."


def _data_version_problems(config: Config, redis: Redis) -> Iterator[str]:
    for field in (field for field in _NEED_DATA_VERSION if getattr(redis, field)):
        if not config.durable:
            yield f"`redis.{field}` requires `durable`: only nodes with disks have a data version."
        if any(isinstance(event, Wipe) for event in config.all_events):
            yield f"`redis.{field}` cannot be combined with wipe events: a wiped node must join as a new member."
        if redis.old_cluster:
            yield f"`redis.{field}` cannot be combined with `redis.old_cluster`: it needs a newer data version."


def _timeout_problems(redis: Redis) -> Iterator[str]:
    if redis.timeouts and redis.work_ms != TIMEOUTS_WORK_MS:
        yield f"`redis.timeouts` requires that `redis.work_ms` is {TIMEOUTS_WORK_MS}, so that scripts take time."


def _burst_problems(config: Config, redis: Redis) -> Iterator[str]:
    if redis.bursts and (config.virtual.clocks != "exact" or config.virtual.date_back_s or redis.wrong_clocks_s):
        yield "`redis.bursts` checks the time, so it requires that `virtual.clocks` is `exact`, and right wall clocks."


def _control_problems(config: Config, redis: Redis) -> Iterator[str]:
    if not redis.control:
        for field in (
            field
            for field in ("wrong_data", "removes_correct_node", "lone_verdict", "password_changes")
            if getattr(redis, field)
        ):
            yield f"`redis.{field}` requires `redis.control`."
        return
    if config.founders != config.replicas:
        yield "`redis.control` requires that `founders` equals `replicas`."
    for field in (field for field in ("scrub_s", "resumable") if getattr(redis, field)):
        yield f"`redis.control` cannot be combined with `redis.{field}`."
    for field in (
        field
        for field in ("logins", "ranked", "object_calls", "bursts", "function_calls", "presence")
        if redis.password_changes and getattr(redis, field)
    ):
        yield f"`redis.password_changes` cannot be combined with `redis.{field}`, whose clients have no password."


def _event_problems(place: str, event: AnyEvent, lifetime: float, known: tuple[NodeId, ...]) -> Iterator[str]:
    yield from _outside(f"{place}.time", event.time, 0, lifetime)
    match event:
        case Drops() | Duplicate() | Delay() | Reorder() | Corrupt() | Hostile():
            yield from _number_problems(place, event)
            yield from _mixed_problems(place, event)
        case Flood() | Unseat() | Slow() | LateTimers() | Buffers() | RestartAll():
            yield from _number_problems(place, event)
        case DiskFull() | DiskError() | DiskHang() | DiskFlip() | DiskMisdirect():
            yield from _not_among(f"{place}.replica", event.replica, _DESCRIPTIONS, known)
        case PartLeader() | PartOneway() | PartStar() | Pause():
            yield from _not_among(f"{place}.replica", event.replica, _DESCRIPTIONS, known)
        case Restart() | Wipe() | HandOver() | ChangeMembers() | StoreHang() | ResetConnections():
            yield from _number_problems(place, event)
            yield from _not_among(f"{place}.replica", event.replica, _DESCRIPTIONS, known)
        case CutLink():
            yield from _not_among(f"{place}.a", event.a, _DESCRIPTIONS, known)
            yield from _not_among(f"{place}.b", event.b, _DESCRIPTIONS, known)
            if event.a == event.b and event.a in known:
                yield f"`{place}.b` is '{event.b}', and so is `{place}.a`; they must be different replicas."
        case Resume():
            yield from _not_among(f"{place}.replica", event.replica, ("all",), known)
        case Caption() if len(event.text) > _CAPTION_MAX:
            yield f"`{place}.text` has {len(event.text)} characters; the maximum is {_CAPTION_MAX}."
        case _:
            return


def _number_problems(place: str, event: AnyEvent) -> Iterator[str]:
    for field, (low, high) in EVENT_RANGES.items():
        if field in event.__struct_fields__:
            yield from _outside(f"{place}.{field}", getattr(event, field), low, high)


def _mixed_problems(place: str, event: Drops | Duplicate | Delay | Reorder | Corrupt | Hostile) -> Iterator[str]:
    if isinstance(event, Delay) and event.min_ms > event.max_ms:
        yield f"`{place}.min_ms` is {event.min_ms:g}; it must not be above `max_ms`, which is {event.max_ms:g}."
    if isinstance(event, Corrupt) and not event.kinds:
        yield f"`{place}.kinds` is empty; it must name flip, truncate or rewrite."


def _outside(field: str, value: float | None, low: float, high: float) -> Iterator[str]:
    if value is not None and not low <= value <= high:
        yield f"`{field}` is {_shown(value)}; it must be from {low:,} to {high:,}."


def _falling(field: str, thresholds: Thresholds | None) -> Iterator[str]:
    if thresholds is not None and list(thresholds) != sorted(thresholds):
        shown = ", ".join(_shown(each) for each in thresholds)
        yield f"`{field}` is {shown}; a threshold must not be below the one before it."


def _not_among(field: str, value: str, words: tuple[str, ...], known: tuple[NodeId, ...]) -> Iterator[str]:
    if value not in words and value not in known:
        allowed = ", ".join((*words, f"or an ID from {known[0]} to {known[-1]}"))
        yield f"`{field}` is '{value}'; it must be {allowed.removeprefix('or ')}."


def _shown(value: float) -> str:
    return f"{value:,}" if isinstance(value, int) and abs(value) < 10**15 else f"{value:g}"
