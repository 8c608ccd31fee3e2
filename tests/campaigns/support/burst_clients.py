"""The Python clients of the campaign `bursts`: libraries, and common Lua patterns. `bursts.py` has the protocol.

This program runs in the environment of those libraries, and imports nothing from the project.
"""

import json
import sys
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from functools import partial
from importlib import import_module
from typing import Any, Final, NamedTuple

import redis

limitkit, limits, pottery, pyrate, redis_lock, throttled = map(
    import_module, ("limitkit", "limits", "pottery", "pyrate_limiter", "redis_lock", "throttled")
)

LIMIT: Final = int(sys.argv[1])
WINDOW_S: Final = 365 * 86400
"""A period long enough that nothing expires or is refilled during a trial."""


class Client(NamedTuple):
    """One client of a trial."""

    call: Callable[[], object]
    release: Callable[[], object] = lambda: None
    """Called at the end of the round, if `call` has returned a true value."""


def _limits(strategy: str, url: str, key: str) -> Client:
    limiter = getattr(limits.strategies, strategy)(limits.storage.storage_from_string(url))
    return Client(partial(limiter.hit, limits.RateLimitItemPerSecond(LIMIT, WINDOW_S), key))


def _limitkit(kind: str, setting: float, url: str, key: str) -> Client:
    return Client(partial(getattr(limitkit, kind)(LIMIT, setting, redis_url=url).allow, key))


def _throttled(kind: str, url: str, key: str) -> Client:
    quota = throttled.per_duration(timedelta(seconds=WINDOW_S), LIMIT)
    limiter = throttled.Throttled(key, using=kind, quota=quota, store=throttled.RedisStore(server=url))
    return Client(lambda: not limiter.limit().limited)


def _pyrate(url: str, key: str) -> Client:
    """Each item has the time of the trial's first one, because the library ignores items from the future."""
    store = redis.from_url(url)
    store.set(f"{key}:time", time.time_ns() // 10**6, nx=True)
    bucket, now_ms = pyrate.RedisBucket.init([pyrate.Rate(LIMIT, WINDOW_S)], store, key), store.get(f"{key}:time")
    return Client(lambda: bool(bucket.put(pyrate.RateItem(uuid.uuid4().hex, int(now_ms or 0)))))


def _lock(create: Callable[[redis.Redis, str], Any], url: str, key: str) -> Client:
    lock = create(redis.from_url(url), key)
    return Client(partial(lock.acquire, blocking=False), lock.release)


def _script(take: str, give_back: str, url: str, key: str) -> Client:
    """The scripts get the limit, and the time in seconds."""
    store = redis.from_url(url, decode_responses=True)
    call, release = map(store.register_script, (take, give_back))
    return Client(lambda: call([key], [LIMIT, int(time.time())]), partial(release, [key]))


def _time_in_transaction(url: str, key: str) -> Client:
    pipeline = redis.from_url(url).pipeline()

    def call() -> str:
        pipeline.incr(key)
        pipeline.time()
        return str(pipeline.execute()[1])

    return Client(call)


def _draw(command: str, url: str, key: str) -> Client:
    store = redis.from_url(url, decode_responses=True)
    if store.set(f"{key}:filled", 1, nx=True):
        store.sadd(key, *range(1, 5000))
    return Client(partial(store.execute_command, command, key))


def _window(member: str) -> str:
    return f"""
        local time = redis.call('TIME')
        redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[2] - {WINDOW_S})
        if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
        redis.call('ZADD', KEYS[1], ARGV[2], {member})
        return 1"""


_STOCK: Final = """
    redis.call('HSETNX', KEYS[1], 'stock', ARGV[1])
    local taken = math.min(1, redis.call('HGET', KEYS[1], 'stock'))
    redis.call('HINCRBY', KEYS[1], 'stock', -taken)
    return taken"""
_UUID: Final = """
    return (('xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'):gsub('x', function() return ('%x'):format(math.random(0, 15)) end))
"""
_SNOWFLAKE: Final = """
    local time = redis.call('TIME')
    local now = time[1] * 1000 + math.floor(time[2] / 1000)
    local sequence = redis.call('INCR', KEYS[1] .. now)
    redis.call('PEXPIREAT', KEYS[1] .. now, now + 1)
    return now .. '-' .. sequence"""
"""Its IDs repeat if a key expires by a later time than `TIME`, or if the time goes back."""
_SCRIPTS: Final = {
    "window by math.random": ("limit", _window("ARGV[2] .. '-' .. math.random()"), ""),
    "window by a bound from ARGV": ("limit", _window("math.random(ARGV[1], ARGV[2])"), ""),
    "window by TIME": ("limit", _window("time[1] .. '.' .. time[2]"), ""),
    "window seeded by TIME": ("limit", _window("math.randomseed(time[2]) or math.random()"), ""),
    "stock": ("limit", _STOCK, ""),
    "counting semaphore": ("semaphore", _STOCK, "redis.call('HINCRBY', KEYS[1], 'stock', 1)"),
    "semaphore by TIME": ("semaphore", _window("table.concat(time, '.')"), "redis.call('ZPOPMIN', KEYS[1])"),
    "UUID": ("unique", _UUID, ""),
    "ID from TIME": ("unique", "return table.concat(redis.call('TIME'), '.')", ""),
    "snowflake ID": ("unique", _SNOWFLAKE, ""),
    "stream ID": ("unique", "return redis.call('XADD', KEYS[1], '*', 'at', ARGV[2])", ""),
    "jitter": ("spread", "return math.random(60000)", ""),
}
TRIALS: Final[dict[str, tuple[str, Callable[[str, str], Client]]]] = {
    **{
        f"limits {name}": ("limit", partial(_limits, f"{name}RateLimiter"))
        for name in ("FixedWindow", "MovingWindow", "SlidingWindowCounter")
    },
    "limitkit FixedWindow": ("limit", partial(_limitkit, "FixedWindow", WINDOW_S)),
    "limitkit SlidingWindow": ("rough limit", partial(_limitkit, "SlidingWindow", WINDOW_S)),
    "limitkit TokenBucket": ("limit", partial(_limitkit, "TokenBucket", 1 / WINDOW_S)),
    "limitkit LeakyBucket": ("limit", partial(_limitkit, "LeakyBucket", 1 / WINDOW_S)),
    **{
        f"throttled-py {name}": ("limit", partial(_throttled, name))
        for name in ("fixed_window", "sliding_window", "token_bucket", "leaking_bucket", "gcra")
    },
    "pyrate-limiter": ("limit", _pyrate),
    "redis-py Lock": ("lock", partial(_lock, lambda store, key: store.lock(key, WINDOW_S))),
    "python-redis-lock": ("lock", partial(_lock, lambda store, key: redis_lock.Lock(store, key, WINDOW_S))),
    "pottery Redlock": (
        "lock",
        partial(_lock, lambda store, key: pottery.Redlock(key=key, masters={store}, auto_release_time=WINDOW_S)),
    ),
    **{f"Lua {name}": (promise, partial(_script, *texts)) for name, (promise, *texts) in _SCRIPTS.items()},
    "TIME in MULTI": ("unique", _time_in_transaction),
    "SPOP": ("unique", partial(_draw, "SPOP")),
    "SRANDMEMBER": ("spread", partial(_draw, "SRANDMEMBER")),
}


def _outcome(call: Callable[[], object]) -> object:
    try:
        return call()
    except Exception as error:  # noqa: BLE001 - each library has its own errors
        return {"error": f"{type(error).__name__}: {error}"}


def _run(port: int, key: str, trials: list[str], clients: int, rounds: int) -> dict[str, list[list[object]]]:
    url = f"redis://127.0.0.1:{port}?socket_timeout=35"
    everyone = [(name, TRIALS[name][1](url, f"{key}:{name}")) for name in trials for _ in range(clients)]
    outcomes: dict[str, list[list[object]]] = {name: [[] for _ in range(rounds)] for name in trials}
    barriers, first = {name: threading.Barrier(clients) for name in trials}, threading.Lock()

    def play(name: str, client: Client) -> None:
        for found in outcomes[name]:
            barriers[name].wait()
            found.append(outcome := _outcome(client.call))
            if first.acquire(blocking=False):
                print("started", flush=True)
            barriers[name].wait()
            if outcome and isinstance(failure := _outcome(client.release), dict):
                found.append(failure)

    with ThreadPoolExecutor(len(everyone)) as pool:
        list(pool.map(play, *zip(*everyone, strict=True)))
    return outcomes


if __name__ == "__main__":
    print(json.dumps({name: promise for name, (promise, _) in TRIALS.items()}), flush=True)
    for line in sys.stdin:
        print(json.dumps(_run(**json.loads(line))), flush=True)
