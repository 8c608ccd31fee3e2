"""`connect`, `Lock`, `Election`, `ephemeral` and `watch` for asyncio. Exceptions and data are in `typed_raft`."""

import asyncio
import inspect
import math
import random
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, Self

from typed_raft.client.asyncio_connection import Client, connect
from typed_raft.client.blocks import Blocks
from typed_raft.client.ephemeral import Registration
from typed_raft.client.errors import LockLostError
from typed_raft.client.failover import Cluster, time_limit
from typed_raft.client.feed import Leader, LeaderFeed, PrefixFeed, read_leader
from typed_raft.client.lock import Contender, Waiter, process_name, read_waiters
from typed_raft.client.mirror import Update
from typed_raft.client.registry import Registries, Registry
from typed_raft.client.renewed import TTL_S, check_arguments
from typed_raft.client.runtime import Word, monotonic

if TYPE_CHECKING:  # at run time, `typed_raft.client` explains a missing redis-py
    import threading

    from redis.asyncio import Redis

    Event = asyncio.Event | threading.Event

__all__ = ["Election", "EphemeralKey", "Lease", "Lock", "connect", "ephemeral", "watch"]

_registries: Final = Registries()
_tasks: Final[set[asyncio.Task[None]]] = set()
"""The background tasks, to which the event loop keeps only weak references."""


def _start(work: Coroutine[object, None, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work, name="typed-raft lease")
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


async def _release_on_close(store: Client) -> None:
    if registry := _registries.find(store):
        await registry.close()


class _Signal:
    def __init__(self) -> None:
        self._event: Final = asyncio.Event()
        self._loop: Final = asyncio.get_running_loop()

    def set(self) -> None:
        if asyncio._get_running_loop() is self._loop:
            self._event.set()
        else:
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._event.set)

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
        self._nodes: Final[Cluster] = store.connection_pool.connection_kwargs["nodes"]
        self.node_count: Final = len(self._nodes.addresses)

    def registry(self) -> Registry:
        self._store.before_close = _release_on_close
        return _registries.of(self._store, self)

    def now(self) -> float:
        return monotonic()

    def random(self) -> float:
        return random.SystemRandom().random()

    def replacements(self) -> int:
        return self._nodes.cluster.replacements

    def close_count(self) -> int:
        return self._store.close_count

    async def execute(self, *command: Word, timeout_s: float = math.inf) -> Any:  # noqa: ANN401  # any reply
        with time_limit(timeout_s):
            return await self._store.execute_command(*command, NEVER_DECODE=True)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def signal(self) -> _Signal:
        return _Signal()

    def spawn(self, work: Coroutine[object, None, None]) -> None:
        _start(work)

    async def call(self, callback: Callable[[], object]) -> None:
        if inspect.isawaitable(result := callback()):
            await result

    async def shield(self, work: Callable[[], Coroutine[object, None, None]]) -> None:
        await asyncio.shield(_start(work()))


class Lease:
    """A held lock or leadership, which a task renews. Get one from `Lock.acquire` or `Election.campaign`.

    It is released at the end of its `async with` block, when it is garbage-collected, when its client is closed, and at
    the end of `asyncio.run`. In a forked child it counts as lost, and releasing it has no effect on the parent.
    """

    def __init__(self, contender: Contender) -> None:
        self._contender: Final = contender
        contender.release_with(self)

    @property
    def token(self) -> int:
        """The fencing token, which is greater than that of every earlier holder."""
        return self._contender.token

    @property
    def is_lost(self) -> bool:
        """True once the lease is lost or released. By the local clock, that is before another holder can start."""
        return not self._contender.remaining_s

    async def wait_lost(self, timeout_s: float | None = None) -> bool:
        """Return True as soon as `is_lost` is, or False after `timeout_s`."""
        return await self._contender.wait_lost(timeout_s)

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Call or await `callback` as soon as the lease is lost, even if it already is; not on a release."""
        self._contender.on_lost(callback)

    async def release(self) -> None:
        """Give up the lease. Doing so again, or after a loss, is harmless."""
        await self._contender.release()

    async def __aenter__(self) -> Self:
        self._contender.is_in_block = True
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """Release; raises LockLostError if the lease was lost and the block has raised nothing."""
        await self._contender.exit(error)


class Lock:
    """A fair lock with fencing tokens. A holder that dies keeps it for `ttl_s` at most. It is not reentrant.

    `value` describes this contender in `holder()` and `waiters()`. The default is the host name and process ID.
    """

    def __init__(self, store: "Redis", name: str, *, ttl_s: float = TTL_S, value: str | None = None) -> None:
        check_arguments(name, ttl_s)
        self._runtime: Final = _Tasks(store)
        self._name: Final = name
        self._ttl_s: Final = ttl_s
        self._value: Final = value
        self._blocks: Final = Blocks[Lease](name)

    async def acquire(self, timeout_s: float | None = None, *, stop: "Event | None" = None) -> Lease:
        """Wait for the lock, in order of arrival. A timeout of 0 tries once. Keep a reference to the lease.

        After the timeout it raises LockTimeoutError if the lock is taken, and UnavailableError if the cluster did not
        say. It raises LockCancelledError once `stop` is set. Cancelling the task also ends the wait.
        """
        return await self._acquire(process_name() if self._value is None else self._value, timeout_s, stop)

    async def _acquire(self, value: str, timeout_s: float | None, stop: "Event | None") -> Lease:
        lease = Lease(contender := Contender(self._runtime.registry(), self._name, self._ttl_s, value))
        await contender.acquire(timeout_s, stop.is_set if stop else None)
        return lease

    async def holder(self) -> Leader | None:
        """Return the token and value of the current holder, if there is one."""
        return await read_leader(self._runtime, self._name)

    async def waiters(self) -> list[Waiter]:
        """Return the waiting contenders, in the order in which they will be served."""
        return await read_waiters(self._runtime, self._name)

    async def __aenter__(self) -> Lease:
        """Acquire the lock without a timeout. The end of the block releases it."""
        self._blocks.check_not_entered(asyncio.current_task())
        lease = await self.acquire()
        return self._blocks.enter(asyncio.current_task(), await lease.__aenter__())

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._blocks.exit(asyncio.current_task()).__aexit__(kind, error, traceback)


class Election:
    """An election among clients: a `Lock` whose holder publishes a value, such as its address."""

    def __init__(self, store: "Redis", name: str, *, ttl_s: float = TTL_S) -> None:
        self._lock: Final = Lock(store, name, ttl_s=ttl_s)
        self._lease: Lease | None = None

    async def campaign(self, value: str, timeout_s: float | None = None, *, stop: "Event | None" = None) -> Lease:
        """Wait to become the leader, in order of arrival. It raises the errors of `Lock.acquire`."""
        lease = self._lease = await self._lock._acquire(value, timeout_s, stop)
        return lease

    async def proclaim(self, value: str) -> None:
        """Change the leader's value without an election; raises LockLostError unless this object leads."""
        if self._lease is None:
            raise LockLostError(f"This object has not won the election {self._lock._name!r}.")
        await self._lease._contender.proclaim(value)

    async def resign(self) -> None:
        """Give up the leadership that `campaign` has last won, if any."""
        if self._lease is not None:
            await self._lease.release()

    async def waiters(self) -> list[Waiter]:
        """Return the other candidates, in the order in which they will lead."""
        return await self._lock.waiters()

    async def leader(self) -> Leader | None:
        """Return the current leader, if there is one."""
        return await self._lock.holder()

    async def observe(self) -> AsyncGenerator[Leader | None]:
        """Yield `leader()` now and whenever it differs. Brief states can be skipped. It ends as a `watch` does."""
        feed = LeaderFeed(self._lock._runtime, self._lock._name)
        while not feed.is_ended:
            if await feed.poll():
                yield feed.leader


class EphemeralKey:
    """A key that a task renews, and writes again if it has expired. Get one from `ephemeral`.

    It is released in the same cases as a `Lease`.
    """

    def __init__(self, registration: Registration) -> None:
        self._registration: Final = registration
        registration.release_with(self)

    async def update(self, value: str | bytes) -> None:
        """Change the value. If this raises UnavailableError or UnknownOutcomeError, the change is completed later."""
        await self._registration.update(value)

    async def release(self) -> None:
        """Delete the key. Doing so again is harmless."""
        await self._registration.release()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        await self.release()


async def ephemeral(store: "Redis", key: str, value: str | bytes, *, ttl_s: float = TTL_S) -> EphemeralKey:
    """Write a key that lives as long as this process, and at most `ttl_s` longer. Keep a reference to the result.

    The key outlasts an outage of the cluster, after which it has at least 5 s left. If this process alone is cut off
    for most of `ttl_s`, the key expires, and is written again afterwards.
    It raises KeyConflictError if the key has another value that does not expire within `ttl_s`, or has no TTL.
    """
    check_arguments(key, ttl_s)
    handle = EphemeralKey(registration := Registration(_Tasks(store).registry(), key, ttl_s, value))
    await registration.create()
    return handle


async def watch[AnyStr: (bytes, str)](store: "Redis", prefix: AnyStr) -> AsyncGenerator[Update[AnyStr]]:
    """Yield the state of the keys under `prefix`, and then every change once.

    It waits out failovers and outages, and ends when the client is closed or the task is cancelled. Keys and values
    have the type of `prefix`.
    """
    runtime = _Tasks(store)
    feed = PrefixFeed(runtime, prefix, runtime.node_count)
    while not feed.is_ended:
        if update := await feed.poll():
            yield update
