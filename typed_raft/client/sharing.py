"""Concurrent calls of replicated objects through one client, which share a connection and a session as in the proxy.

A call that a `Pool` hands back unexecuted continues on a connection of its own. So does a call with few others in
flight, for which sharing would only be a detour.
"""

import asyncio
import copy
import os
import queue
import secrets
import socket
import threading
import time
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

import redis.asyncio
from redis.connection import DefaultParser

from failover_client.driver import Application, Driver
from failover_client.identity import KnownCluster
from failover_client.link import GiveUpError
from failover_client.requests import EXHAUSTED
from failover_client.sharing.circuits import Surroundings
from failover_client.sharing.hub import IDLE_S
from failover_client.sharing.pool import OLD_LOGIN_S, WRITES, Pool
from failover_client.sharing.shared import Handback, Share, SharedConnection
from failover_client.state import Profile
from kvstore.resp.circuits import DATA_BYTES_MAX
from typed_raft.client.failover import Cluster, has_time_limit, lost_error, reply_error, waited_since
from typed_raft.client.runtime import log
from typed_raft.client.stand_ins import TaskStandIn, ThreadStandIn, is_observed
from typed_raft.client.sync_adapter import Selector
from typed_raft.driver.client_tls import ClientTls
from typed_raft.driver.sockets import Dialer

# mypy: allow-untyped-calls

ALONE_MAX: Final = 3
"""Maximum number of concurrent calls that do not share."""

_MAINTAIN_S: Final = 1.0
_CLOSING_S: Final = 1.0
_CLOSED: Final = "the connection was closed"
_UNDECODED: Final = {"NEVER_DECODE": True}
_OWN_HANDSHAKE: Final = ("credential_provider", "redis_connect_func", "ssl_validate_ocsp", "ssl_validate_ocsp_stapled")
"""The options of redis-py that only its own connections can follow."""


def is_object_call(words: tuple[Any, ...], options: Mapping[str, object]) -> bool:
    """Return True for a short call of a command, as a handle sends it."""
    if len(words) != 4 or words[0] != "OCALL" or options != _UNDECODED or has_time_limit():
        return False
    _, key, method, arguments = words
    return type(key) is type(method) is type(arguments) is bytes and len(key) + len(arguments) < DATA_BYTES_MAX


def _has_greenlets() -> bool:
    """Return True if gevent or eventlet has patched any of the things that the pool's thread relies on."""
    modules = threading.get_ident.__module__, socket.socket.__module__, queue.SimpleQueue.__module__
    return modules != ("_thread", "socket", "_queue")


def _word(options: Mapping[str, Any], name: str) -> str:
    """Return an option as redis-py sends it, with one character per byte; empty if it is not set."""
    if not isinstance(value := options.get(name) or "", bytes | bytearray | memoryview):
        value = str(value).encode(options.get("encoding", "utf-8"), options.get("encoding_errors", "strict"))
    return bytes(value).decode("latin-1")


def _result(share: Share, cluster: KnownCluster) -> bytes | None:
    """Return the reply of a share that is done, or raise its error. None means that it must be sent alone."""
    if (handback := share.handback) is None:
        reply = share.replies[0]
        if reply[:1] == b"-":
            raise reply_error(DefaultParser.parse_error(reply[1:-2].decode(errors="replace")))
        return reply[reply.index(b"\n") + 1 : -2]
    if handback.in_doubt or handback.is_outage or (handback.attempts and handback.attempts.are_exhausted):
        raise lost_error(GiveUpError(handback.reason or EXHAUSTED), is_in_doubt=bool(handback.in_doubt))
    if share.replacements != cluster.replacements:  # a new connection would not notice it
        raise lost_error(GiveUpError(cluster.change), is_in_doubt=False)
    return None


def tls_of(connection: redis.asyncio.SSLConnection) -> ClientTls:
    """Return the TLS settings of a connection. redis-py keeps its first context, so each is built from a copy."""
    given = connection.ssl_context
    files = (given.ca_certs, getattr(given, "ca_path", None), given.certfile, given.keyfile)  # older versions lack it
    return ClientTls(lambda: copy.copy(given).get(), files)


class _LoopPool:
    """A `Pool` in an event loop, with the login of a client's `options`. It closes itself once it is unused."""

    def __init__(self, options: Mapping[str, Any], dial: Dialer, loop: asyncio.AbstractEventLoop) -> None:
        user, password, db = (_word(options, name) for name in ("username", "password", "db"))
        self._profile: Final = Profile((user, password) if user else (password,) if password else (), db or "0")
        self._cluster: Final[Cluster] = options["nodes"]
        self._dial: Final = dial
        self.loop: Final = loop
        self.pid: Final = os.getpid()
        self._pool: Final = Pool(Surroundings(loop, dial, secrets.token_urlsafe, log.error), self._connect, WRITES)
        self._shares: Final[deque[Share]] = deque()
        """All shares from the oldest that is not done."""
        self.closed: Final[asyncio.Future[None]] = loop.create_future()
        self._timer = loop.call_later(_MAINTAIN_S, self._maintain)

    def _connect(self, application: Application) -> Driver[SharedConnection]:
        cluster, profile = self._cluster, self._profile

        def create(driver: Driver[SharedConnection]) -> SharedConnection:
            now, timeout_s, spare = self.loop.time(), cluster.failover_timeout_s, cluster.spare_sessions
            return SharedConnection(driver, cluster, now, profile, timeout_s, Counter(), spare, cluster.timeout_s)

        return Driver(application, self.loop, self._dial, cluster, create)

    def add(self, share: Share) -> None:
        """Send a share with the next run, or hand it back."""
        now = self.loop.time()
        is_open = not self.closed.done() and now >= self._cluster.has_no_sessions_until
        if not (is_open and self._pool.admits(now - OLD_LOGIN_S, now)):
            share.hand_back(Handback())
            share.wake()
        else:
            self._forget_done()
            self._shares.append(share)
            self._pool.add(share, may_send=False)

    def _forget_done(self) -> None:
        while self._shares and self._shares[0].is_done:
            self._shares.popleft()

    def _maintain(self) -> None:
        self._timer = self.loop.call_later(_MAINTAIN_S, self._maintain)
        self._forget_done()
        if self._pool.is_unused or self.pid != os.getpid():  # a child must not close the sessions of its parent
            self.close()
        else:
            self._pool.close_idle(IDLE_S)

    def close(self) -> None:
        """Drop the connections and the calls in flight. The sessions become spare ones."""
        if not self.closed.done():
            self.closed.set_result(None)
        self._timer.cancel()
        self._pool.abandon()
        for share in self._shares:
            if not share.is_done:
                share.hand_back(Handback(_CLOSED, in_doubt=1))
            share.wake()
        self._shares.clear()


class _PoolThread(threading.Thread):
    """A thread that runs a pool until that is closed. Any thread may call its methods."""

    def __init__(self, new_pool: Callable[[asyncio.AbstractEventLoop], _LoopPool]) -> None:
        super().__init__(name="typed-raft calls", daemon=True)
        # A forked child would share an epoll instance with its parent.
        self._runner: Final = asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(Selector()))
        self._inbox: Final[deque[Share]] = deque()
        self._is_woken = False
        try:
            self.pool: Final = new_pool(self._runner.get_loop())
            self.start()
        except (OSError, RuntimeError):
            self._runner.get_loop().close()
            raise

    def run(self) -> None:
        with self._runner:
            try:
                self.pool.loop.run_until_complete(self.pool.closed)
            finally:
                self.pool.close()
                self._take()

    def add(self, share: Share) -> None:
        self._inbox.append(share)
        if self.pool.closed.done():
            self._take()
        elif not self._is_woken:
            self._is_woken = True
            with suppress(RuntimeError):  # the pool was closed meanwhile
                self.pool.loop.call_soon_threadsafe(self._take)

    def _take(self) -> None:
        self._is_woken = False
        with suppress(IndexError):
            while True:
                self.pool.add(self._inbox.popleft())

    def close(self) -> None:
        with suppress(RuntimeError):  # the pool is closed, or a finalizer runs in this thread
            self.pool.loop.call_soon_threadsafe(self.pool.close)
            self.join(_CLOSING_S)


class _Calls:
    """The calls of one client that are in flight in one process. `options` are those of its connections."""

    def __init__(self, options: Mapping[str, Any], *, is_tls: bool) -> None:
        self._options: Final = options
        self._cluster: Final[Cluster] = options["nodes"]
        self._is_tls: Final = is_tls
        self._may_share = not any(map(options.get, _OWN_HANDSHAKE))
        self._in_flight: Final[set[object]] = set()

    def _new_share(self, words: tuple[Any, ...], wake: Callable[[], None]) -> Share:
        _, key, method, arguments = words
        request = ["OCALL", key.decode("latin-1"), method.decode("latin-1"), arguments.decode("latin-1")]
        return Share([request], len(key) + len(arguments), True, wake, self._cluster.cluster.replacements)

    def _new_pool(self, loop: asyncio.AbstractEventLoop) -> _LoopPool:
        options, tls = self._options, None
        if self._is_tls:
            given = {name: value for name, value in options.items() if name.startswith("ssl_") and "ocsp" not in name}
            try:
                tls = tls_of(redis.asyncio.SSLConnection(**given))
            except (TypeError, ValueError) as error:  # older versions of redis-py take fewer options for asyncio
                self._may_share = False
                raise OSError(error) from None
        keepalive = (options.get("socket_keepalive_options") or {}) if options["socket_keepalive"] else None
        return _LoopPool(options, Dialer(self._cluster, tls, keepalive), loop)


class TaskCalls(_Calls):
    """The calls of an asyncio client."""

    _pool: _LoopPool | None = None

    async def call(
        self, connections: object, words: tuple[Any, ...], execute: Callable[[], Awaitable[object]]
    ) -> object:
        """Return the reply to a call. `execute` runs it in redis-py, whose pool is `connections`."""
        if self._pool is not None and self._pool.pid != os.getpid():
            self.close(includes_used=True)  # the child may have continued with the event loop of its parent
            self._pool = None
        self._in_flight.add(execute)
        try:
            if len(self._in_flight) <= ALONE_MAX or not self._may_share:
                return await execute()
            if is_observed(redis.asyncio.Redis):
                with TaskStandIn(connections, words, partial(self._share, words)):
                    return await execute()
            began_at = time.monotonic()
            if (reply := await self._share(words)) is not None:
                return reply
            with waited_since(began_at):
                return await execute()
        finally:
            self._in_flight.discard(execute)

    async def _share(self, words: tuple[Any, ...]) -> bytes | None:
        loop = asyncio.get_running_loop()
        if (pool := self._pool) is None or pool.closed.done() or pool.loop is not loop:
            try:
                pool = self._pool = self._new_pool(loop)
            except OSError:  # a TLS file is unreadable at present
                return None
        share = self._new_share(words, (woken := asyncio.Event()).set)
        try:
            pool.add(share)
            while not share.is_done:
                await woken.wait()
                woken.clear()
        finally:
            share.withdraw()
        return _result(share, self._cluster.cluster)

    def close(self, *, includes_used: bool) -> None:
        """Close the shared connections. Those of another event loop are left alone."""
        pool = self._pool
        if pool is not None and pool.loop is asyncio.get_running_loop() and (includes_used or not self._in_flight):
            pool.close()


class ThreadCalls(_Calls):
    """The calls of a blocking client. A thread of its own runs the pool, so that no caller's exception can stop it.

    The main thread always calls alone, because a signal handler can raise in it at any point. Greenlets do so too: the
    pool's event loop would count as running in all of them.
    """

    def __init__(self, options: Mapping[str, Any], *, is_tls: bool) -> None:
        super().__init__(options, is_tls=is_tls)
        self._pid: Final = os.getpid()
        self._lock: Final = threading.RLock()
        self._thread: _PoolThread | None = None

    def call(self, connections: object, words: tuple[Any, ...], execute: Callable[[], object]) -> object:
        """Return the reply to a call. `execute` runs it in redis-py, whose pool is `connections`."""
        try:
            self._in_flight.add(execute)
            if len(self._in_flight) <= ALONE_MAX or (thread := self._thread_for_caller()) is None:
                return execute()
            if is_observed(redis.Redis):
                with ThreadStandIn(connections, words, partial(self._share, thread, words)):
                    return execute()
            began_at = time.monotonic()
            if (reply := self._share(thread, words)) is not None:
                return reply
            with waited_since(began_at):
                return execute()
        finally:
            self._in_flight.discard(execute)

    def _share(self, thread: _PoolThread, words: tuple[Any, ...]) -> bytes | None:
        wakeups = queue.SimpleQueue[None]()
        thread.add(share := self._new_share(words, lambda: wakeups.put(None)))
        while not share.is_done:
            wakeups.get()
        return _result(share, self._cluster.cluster)

    def _thread_for_caller(self) -> _PoolThread | None:
        """Return the pool's thread; None if the current thread must call alone."""
        caller = threading.current_thread()
        if not self._may_share or self._pid != os.getpid() or caller is threading.main_thread():
            return None
        if isinstance(caller, _PoolThread) or _has_greenlets():  # the former runs a finalizer
            return None
        with self._lock:
            if self._thread is None or self._thread.pool.closed.done():
                try:
                    self._thread = _PoolThread(self._new_pool)
                except (OSError, RuntimeError):  # an unreadable TLS file, a limit of the system, or the exit
                    return None
            return self._thread

    def close(self, *, includes_used: bool) -> None:
        """Close the shared connections."""
        thread = self._thread
        if thread is not None and self._pid == os.getpid() and (includes_used or not self._in_flight):
            thread.close()
