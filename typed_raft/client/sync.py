"""`Lock`, `Election` and `watch` for threads."""

import math
import threading
from collections.abc import Coroutine, Iterator
from typing import Any, AnyStr, Final, Self

import redis

from typed_raft.client.failover import time_limit
from typed_raft.client.feed import Leader, LeaderFeed, PrefixFeed, read_leader
from typed_raft.client.lock import TTL_S, Contender, check_arguments
from typed_raft.client.mirror import Update
from typed_raft.client.runtime import Word, monotonic, run_blocking
from typed_raft.client.sync_connection import Client, sleep


class _Signal:
    def __init__(self) -> None:
        self._event: Final = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout_s: float) -> bool:
        return self._event.wait(timeout_s)


class _Threads:
    """The `Runtime` whose coroutines block."""

    def __init__(self, store: redis.Redis) -> None:
        if not isinstance(store, Client):
            raise TypeError("store must be a client from typed_raft.connect().")
        self._store: Final = store
        self.node_count: Final = len(store.connection_pool.connection_kwargs["nodes"].addresses)

    def now(self) -> float:
        return monotonic()

    async def execute(self, *command: Word, timeout_s: float = math.inf) -> Any:  # noqa: ANN401  # any reply
        with time_limit(timeout_s):
            return self._store.execute_command(*command, NEVER_DECODE=True)  # type: ignore[no-untyped-call]  # redis-py

    async def sleep(self, seconds: float) -> None:
        await sleep(seconds)

    def signal(self) -> _Signal:
        return _Signal()

    def spawn(self, work: Coroutine[object, None, None]) -> None:
        threading.Thread(target=run_blocking, args=(work,), name="typed-raft lease", daemon=True).start()

    async def shield(self, work: Coroutine[object, None, None]) -> None:
        await work


class Lease:
    """A held lock or leadership, which a thread renews. As a context manager, it is released at the end."""

    def __init__(self, contender: Contender) -> None:
        self._contender: Final = contender
        self.token: Final = contender.token
        """The fencing token, which is greater than that of every earlier holder."""

    @property
    def is_lost(self) -> bool:
        """True once the lease is lost or released. By the local clock, that is before another holder can start."""
        return not self._contender.remaining_s

    def wait_lost(self, timeout_s: float | None = None) -> bool:
        """Return True as soon as `is_lost` is, or False after `timeout_s`."""
        return run_blocking(self._contender.wait_lost(timeout_s))

    def release(self) -> None:
        """Give up the lease. Doing so again, or after a loss, is harmless."""
        run_blocking(self._contender.release())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """Release; raises LockLostError if the lease was lost and the block has raised nothing."""
        run_blocking(self._contender.exit(error))


class Lock:
    """A fair lock with fencing tokens. A holder that dies keeps it for `ttl_s` at most. It is not reentrant."""

    def __init__(self, store: redis.Redis, name: str, *, ttl_s: float = TTL_S) -> None:
        check_arguments(name, ttl_s)
        self._runtime: Final = _Threads(store)
        self._name: Final = name
        self._ttl_s: Final = ttl_s
        self._entered: Final[dict[int, Lease]] = {}

    def acquire(self, timeout_s: float | None = None) -> Lease:
        """Wait for the lock, in order of arrival; raises LockTimeoutError. A timeout of 0 tries once."""
        return self._acquire("", timeout_s)

    def _acquire(self, value: str, timeout_s: float | None) -> Lease:
        contender = Contender(self._runtime, self._name, self._ttl_s)
        run_blocking(contender.acquire(value, timeout_s))
        return Lease(contender)

    def __enter__(self) -> Lease:
        if threading.get_ident() in self._entered:
            raise RuntimeError(f"This thread already holds {self._name!r}, and the lock is not reentrant.")
        lease = self._entered[threading.get_ident()] = self.acquire()
        return lease

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._entered.pop(threading.get_ident()).__exit__(kind, error, traceback)


class Election:
    """An election among clients: a `Lock` whose holder publishes a value, such as its address."""

    def __init__(self, store: redis.Redis, name: str, *, ttl_s: float = TTL_S) -> None:
        self._lock: Final = Lock(store, name, ttl_s=ttl_s)
        self._lease: Lease | None = None

    def campaign(self, value: str, timeout_s: float | None = None) -> Lease:
        """Wait to become the leader, in order of arrival; raises LockTimeoutError."""
        lease = self._lease = self._lock._acquire(value, timeout_s)
        return lease

    def resign(self) -> None:
        """Give up the leadership that `campaign` has last won, if any."""
        if self._lease is not None:
            self._lease.release()

    def leader(self) -> Leader | None:
        """Return the current leader, if there is one."""
        return run_blocking(read_leader(self._lock._runtime, self._lock._name))

    def observe(self, *, stop: threading.Event | None = None) -> Iterator[Leader | None]:
        """Yield `leader()` now and whenever it differs, until `stop` is set. Brief states can be skipped."""
        feed = LeaderFeed(self._lock._runtime, self._lock._name)
        while not (stop and stop.is_set()):
            if run_blocking(feed.poll()):
                yield feed.leader


def watch(store: redis.Redis, prefix: AnyStr, *, stop: threading.Event | None = None) -> Iterator[Update[AnyStr]]:
    """Yield the state of the keys under `prefix`, and then every change once, until `stop` is set.

    It waits out failovers and outages. Keys and values have the type of `prefix`.
    """
    runtime = _Threads(store)
    feed = PrefixFeed(runtime, prefix, runtime.node_count)
    while not (stop and stop.is_set()):
        if update := run_blocking(feed.poll()):
            yield update
