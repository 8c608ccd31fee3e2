"""`connect`, `Lock`, `Election` and `watch` for asyncio. The exceptions and data classes are those of `typed_raft`."""

import asyncio
import math
from collections.abc import AsyncGenerator, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any, AnyStr, Final, Self

from typed_raft.client.asyncio_connection import Client, connect
from typed_raft.client.failover import time_limit
from typed_raft.client.feed import Leader, LeaderFeed, PrefixFeed, read_leader
from typed_raft.client.lock import TTL_S, Contender, check_arguments
from typed_raft.client.mirror import Update
from typed_raft.client.runtime import Word, monotonic

if TYPE_CHECKING:  # at run time, `typed_raft.client` explains a missing redis-py
    from redis.asyncio import Redis

__all__ = ["Election", "Lease", "Lock", "connect", "watch"]

_tasks: Final[set[asyncio.Task[None]]] = set()
"""The background tasks, to which the event loop keeps only weak references."""


def _start(work: Coroutine[object, None, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work, name="typed-raft lease")
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


class _Signal:
    def __init__(self) -> None:
        self._event: Final = asyncio.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout_s: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._event.wait()
        return self._event.is_set()


class _Tasks:
    """The `Runtime` of an event loop."""

    def __init__(self, store: "Redis") -> None:
        if not isinstance(store, Client):
            raise TypeError("store must be a client from typed_raft.asyncio.connect().")
        self._store: Final = store
        self.node_count: Final = len(store.connection_pool.connection_kwargs["nodes"].addresses)

    def now(self) -> float:
        return monotonic()

    async def execute(self, *command: Word, timeout_s: float = math.inf) -> Any:  # noqa: ANN401  # any reply
        with time_limit(timeout_s):
            return await self._store.execute_command(*command, NEVER_DECODE=True)  # type: ignore[no-untyped-call]  # redis-py

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def signal(self) -> _Signal:
        return _Signal()

    def spawn(self, work: Coroutine[object, None, None]) -> None:
        _start(work)

    async def shield(self, work: Coroutine[object, None, None]) -> None:
        await asyncio.shield(_start(work))


class Lease:
    """A held lock or leadership, which a task renews. As a context manager, it is released at the end."""

    def __init__(self, contender: Contender) -> None:
        self._contender: Final = contender
        self.token: Final = contender.token
        """The fencing token, which is greater than that of every earlier holder."""

    @property
    def is_lost(self) -> bool:
        """True once the lease is lost or released. By the local clock, that is before another holder can start."""
        return not self._contender.remaining_s

    async def wait_lost(self, timeout_s: float | None = None) -> bool:
        """Return True as soon as `is_lost` is, or False after `timeout_s`."""
        return await self._contender.wait_lost(timeout_s)

    async def release(self) -> None:
        """Give up the lease. Doing so again, or after a loss, is harmless."""
        await self._contender.release()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """Release; raises LockLostError if the lease was lost and the block has raised nothing."""
        await self._contender.exit(error)


class Lock:
    """A fair lock with fencing tokens. A holder that dies keeps it for `ttl_s` at most. It is not reentrant."""

    def __init__(self, store: "Redis", name: str, *, ttl_s: float = TTL_S) -> None:
        check_arguments(name, ttl_s)
        self._runtime: Final = _Tasks(store)
        self._name: Final = name
        self._ttl_s: Final = ttl_s
        self._entered: Final[dict[object, Lease]] = {}

    async def acquire(self, timeout_s: float | None = None) -> Lease:
        """Wait for the lock, in order of arrival; raises LockTimeoutError. A timeout of 0 tries once."""
        return await self._acquire("", timeout_s)

    async def _acquire(self, value: str, timeout_s: float | None) -> Lease:
        contender = Contender(self._runtime, self._name, self._ttl_s)
        await contender.acquire(value, timeout_s)
        return Lease(contender)

    async def __aenter__(self) -> Lease:
        if asyncio.current_task() in self._entered:
            raise RuntimeError(f"This task already holds {self._name!r}, and the lock is not reentrant.")
        lease = self._entered[asyncio.current_task()] = await self.acquire()
        return lease

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        # Another task may end the block, as in the cleanup of an asynchronous generator.
        lease = self._entered.pop(asyncio.current_task(), None)
        if lease is None and len(self._entered) != 1:
            raise RuntimeError(f"This task does not hold {self._name!r}: pass the lease from acquire() instead.")
        await (lease or self._entered.popitem()[1]).__aexit__(kind, error, traceback)


class Election:
    """An election among clients: a `Lock` whose holder publishes a value, such as its address."""

    def __init__(self, store: "Redis", name: str, *, ttl_s: float = TTL_S) -> None:
        self._lock: Final = Lock(store, name, ttl_s=ttl_s)
        self._lease: Lease | None = None

    async def campaign(self, value: str, timeout_s: float | None = None) -> Lease:
        """Wait to become the leader, in order of arrival; raises LockTimeoutError."""
        lease = self._lease = await self._lock._acquire(value, timeout_s)
        return lease

    async def resign(self) -> None:
        """Give up the leadership that `campaign` has last won, if any."""
        if self._lease is not None:
            await self._lease.release()

    async def leader(self) -> Leader | None:
        """Return the current leader, if there is one."""
        return await read_leader(self._lock._runtime, self._lock._name)

    async def observe(self) -> AsyncGenerator[Leader | None, None]:
        """Yield `leader()` now and whenever it differs. Brief states can be skipped."""
        feed = LeaderFeed(self._lock._runtime, self._lock._name)
        while True:
            if await feed.poll():
                yield feed.leader


async def watch(store: "Redis", prefix: AnyStr) -> AsyncGenerator[Update[AnyStr], None]:
    """Yield the state of the keys under `prefix`, and then every change once.

    It waits out failovers and outages. Keys and values have the type of `prefix`.
    """
    runtime = _Tasks(store)
    feed = PrefixFeed(runtime, prefix, runtime.node_count)
    while True:
        if update := await feed.poll():
            yield update
