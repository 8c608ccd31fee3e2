"""`Lock`, `Election`, `ephemeral` and `watch` for threads."""

import atexit
import math
import multiprocessing.util
import os
import queue
import random
import sys
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import suppress
from functools import cache
from typing import Any, Final, Self

import redis

from typed_raft.client.blocks import Blocks
from typed_raft.client.ephemeral import Registration
from typed_raft.client.errors import LockCancelledError, LockLostError
from typed_raft.client.failover import Cluster, check_outside_method, time_limit
from typed_raft.client.feed import Feed, Leader, LeaderFeed, PrefixFeed, read_leader
from typed_raft.client.lock import Contender, Waiter, process_name, read_waiters
from typed_raft.client.mirror import Update
from typed_raft.client.registry import Registries, Registry
from typed_raft.client.renewed import TTL_S, check_arguments
from typed_raft.client.runtime import Word, monotonic, run_blocking
from typed_raft.client.sync_connection import Client, sleep

_registries: Final = Registries()
_exiting: Final = threading.Event()


def _release_on_close(store: Client) -> None:
    if registry := _registries.find(store):
        run_blocking(registry.close())


@atexit.register
def _release_on_exit() -> None:
    _exiting.set()
    run_blocking(_registries.close_on_exit())


@cache
def _release_on_exit_of_worker(_pid: int) -> None:
    """Register, once per process, with `multiprocessing`, whose children do not run the hooks of `atexit`."""

    def release() -> None:
        if all(thread.daemon or thread is threading.current_thread() for thread in threading.enumerate()):
            _release_on_exit()

    if multiprocessing.parent_process():
        multiprocessing.util.Finalize(None, release, exitpriority=0)


def _end_daemon_thread_on_exit() -> None:
    """End a daemon thread silently, instead of letting it take a lock that the exiting process would not release."""
    if _exiting.is_set() and threading.current_thread().daemon:
        raise SystemExit


class _Signal:
    """An event on a `SimpleQueue`, which is reentrant. `threading.Event` can deadlock in a signal handler."""

    def __init__(self) -> None:
        self._is_set = False
        self._wakeups: Final = queue.SimpleQueue[None]()

    def set(self) -> None:
        if not self._is_set:
            self._is_set = True
            self._wakeups.put(None)

    async def wait(self, timeout_s: float) -> bool:
        if not self._is_set:
            with suppress(queue.Empty):
                self._wakeups.put(self._wakeups.get(timeout=timeout_s))  # put back for the other waiters
        return self._is_set


class _Threads:
    """The `Runtime` whose coroutines block."""

    def __init__(self, store: redis.Redis) -> None:
        if not isinstance(store, Client):
            raise TypeError("store must be a client from typed_raft.connect().")
        self._store: Final = store
        self._nodes: Final[Cluster] = store.connection_pool.connection_kwargs["nodes"]
        self.node_count: Final = len(self._nodes.addresses)

    def registry(self) -> Registry:
        check_outside_method()  # a lease sends its requests from another thread
        self._store.before_close = _release_on_close
        _release_on_exit_of_worker(os.getpid())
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
            return self._store.execute_command(*command, NEVER_DECODE=True)

    async def sleep(self, seconds: float) -> None:
        await sleep(seconds)

    def signal(self) -> _Signal:
        return _Signal()

    def spawn(self, work: Coroutine[object, None, None]) -> None:
        if sys.is_finalizing():  # no thread can start any more
            work.close()
        else:
            threading.Thread(target=run_blocking, args=(work,), name="typed-raft lease", daemon=True).start()

    async def call(self, callback: Callable[[], object]) -> None:
        callback()

    async def shield(self, work: Callable[[], Coroutine[object, None, None]]) -> None:
        try:
            await work()
        except BaseException:
            self.spawn(work())
            raise


class Lease:
    """A held lock or leadership, which a thread renews. Get one from `Lock.acquire` or `Election.campaign`.

    It is released at the end of its `with` block, when it is garbage-collected, when its client is closed, and when the
    process exits normally. In a forked child it counts as lost, and releasing it has no effect on the parent.

    It is lost when the client moves to a restored or recovered cluster. During an outage, a release can take `ttl_s`.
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

    def wait_lost(self, timeout_s: float | None = None) -> bool:
        """Return True as soon as `is_lost` is, or False after `timeout_s`."""
        return run_blocking(self._contender.wait_lost(timeout_s))

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Call `callback` in another thread as soon as the lease is lost, even if it already is; not on a release."""
        self._contender.on_lost(callback)

    def release(self) -> None:
        """Give up the lease, from any thread or signal handler. Doing so again, or after a loss, is harmless."""
        run_blocking(self._contender.release())

    def __enter__(self) -> Self:
        self._contender.is_in_block = True
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """Release; raises LockLostError if the lease was lost and the block has raised nothing."""
        run_blocking(self._contender.exit(error))


class Lock:
    """A fair lock with fencing tokens. A holder that dies keeps it for `ttl_s` at most. It is not reentrant.

    `value` describes this contender in `holder()` and `waiters()`. The default is the host name and process ID.

    In a long queue, a dead waiter keeps its place for longer: 0.1 s for each client in the queue, up to a minute. At
    the store's memory limit, leases are still renewed, released and passed on, but new contenders get `OOM`. The lock's
    keys are removed 5 s after the last release; a killed process can leave two behind until the lock is used again.
    """

    def __init__(self, store: redis.Redis, name: str, *, ttl_s: float = TTL_S, value: str | None = None) -> None:
        check_arguments(name, ttl_s)
        self._runtime: Final = _Threads(store)
        self._name: Final = name
        self._ttl_s: Final = ttl_s
        self._value: Final = value
        self._blocks: Final = Blocks[Lease](name)

    def acquire(self, timeout_s: float | None = None, *, stop: threading.Event | None = None) -> Lease:
        """Wait for the lock, in order of arrival. A timeout of 0 tries once. Keep a reference to the lease.

        After the timeout it raises LockTimeoutError if the lock is taken, and UnavailableError if the cluster did not
        say. It raises LockCancelledError once `stop` is set.
        """
        return self._acquire(process_name() if self._value is None else self._value, timeout_s, stop)

    def _acquire(self, value: str, timeout_s: float | None, stop: threading.Event | None) -> Lease:
        _end_daemon_thread_on_exit()
        lease = Lease(contender := Contender(self._runtime.registry(), self._name, self._ttl_s, value))
        try:
            run_blocking(contender.acquire(timeout_s, stop.is_set if stop else None))
        except LockCancelledError:
            _end_daemon_thread_on_exit()
            raise
        return lease

    def holder(self) -> Leader | None:
        """Return the token and value of the current holder, if there is one."""
        return run_blocking(read_leader(self._runtime, self._name))

    def waiters(self) -> list[Waiter]:
        """Return the waiting contenders, in the order in which they will be served."""
        return run_blocking(read_waiters(self._runtime, self._name))

    def __enter__(self) -> Lease:
        """Acquire the lock without a timeout. The end of the block releases it."""
        self._blocks.check_not_entered(threading.get_ident())
        return self._blocks.enter(threading.get_ident(), self.acquire().__enter__())

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._blocks.exit(threading.get_ident()).__exit__(kind, error, traceback)


class Election:
    """An election among clients: a `Lock` whose holder publishes a value, such as its address."""

    def __init__(self, store: redis.Redis, name: str, *, ttl_s: float = TTL_S) -> None:
        self._lock: Final = Lock(store, name, ttl_s=ttl_s)
        self._lease: Lease | None = None

    def campaign(self, value: str, timeout_s: float | None = None, *, stop: threading.Event | None = None) -> Lease:
        """Wait to become the leader, in order of arrival. It raises the errors of `Lock.acquire`."""
        lease = self._lease = self._lock._acquire(value, timeout_s, stop)
        return lease

    def proclaim(self, value: str) -> None:
        """Change the leader's value without an election; raises LockLostError unless this object leads."""
        if self._lease is None:
            raise LockLostError(f"This object has not won the election {self._lock._name!r}.")
        run_blocking(self._lease._contender.proclaim(value))

    def resign(self) -> None:
        """Give up the leadership that `campaign` has last won, if any."""
        if self._lease is not None:
            self._lease.release()

    def waiters(self) -> list[Waiter]:
        """Return the other candidates, in the order in which they will lead."""
        return self._lock.waiters()

    def leader(self) -> Leader | None:
        """Return the current leader, if there is one."""
        return self._lock.holder()

    def observe(self, *, stop: threading.Event | None = None) -> Iterator[Leader | None]:
        """Yield `leader()` now and whenever it differs. Brief states can be skipped. It ends as a `watch` does."""
        feed = LeaderFeed(self._lock._runtime, self._lock._name)
        return (feed.leader for _ in _follow(feed, stop))


class EphemeralKey:
    """A key that a thread renews, and writes again if it has expired. Get one from `ephemeral`.

    It is released in the same cases as a `Lease`.
    """

    def __init__(self, registration: Registration) -> None:
        self._registration: Final = registration
        registration.release_with(self)

    def update(self, value: str | bytes) -> None:
        """Change the value. If this raises UnavailableError or UnknownOutcomeError, the change is completed later."""
        run_blocking(self._registration.update(value))

    def release(self) -> None:
        """Delete the key. Doing so again is harmless."""
        run_blocking(self._registration.release())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.release()


def ephemeral(store: redis.Redis, key: str, value: str | bytes, *, ttl_s: float = TTL_S) -> EphemeralKey:
    """Write a key that lives as long as this process, and at most `ttl_s` longer. Keep a reference to the result.

    The key outlasts an outage of the cluster, after which it has at least 5 s left. If this process alone is cut off
    for most of `ttl_s`, the key expires, and is written again afterwards.
    It raises KeyConflictError if the key has another value that does not expire within `ttl_s`, or has no TTL.
    """
    check_arguments(key, ttl_s)
    handle = EphemeralKey(registration := Registration(_Threads(store).registry(), key, ttl_s, value))
    run_blocking(registration.create())
    return handle


def watch[AnyStr: (bytes, str)](
    store: redis.Redis, prefix: AnyStr, *, stop: threading.Event | None = None
) -> Iterator[Update[AnyStr]]:
    """Yield the state of the keys under `prefix`, and then every change once.

    It waits out failovers and outages, and ends when the client is closed or `stop` is set. It notices `stop` within
    2 s, or in an outage within the client's `failover_timeout_s` more. Keys and values have the type of `prefix`.
    """
    runtime = _Threads(store)
    return _follow(PrefixFeed(runtime, prefix, runtime.node_count), stop)


def _follow[T](feed: Feed[T], stop: threading.Event | None) -> Iterator[T]:
    while not (feed.is_ended or (stop and stop.is_set())):
        if news := run_blocking(feed.poll()):
            yield news
