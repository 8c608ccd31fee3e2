"""`connect` for threads: redis-py's client, with connections that move between nodes."""

import atexit
import multiprocessing.util
import os
import socket
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any, Final

import redis

from client_failover.connection import REPLY_TIMEOUT_S
from client_failover.nodes import SocketAddress
from typed_raft.client.errors import NoNodeError, NoReplyError, is_pool_full, raise_for_pipeline
from typed_raft.client.failover import FAILOVER_TIMEOUT_S, FREEING_TIMEOUT_S, Addresses, Cluster, time_limit
from typed_raft.client.options import check_connection, uses_cache
from typed_raft.client.pools import POOL_OF
from typed_raft.client.requests import RequestBuilder, Unpacked
from typed_raft.client.sharing import ThreadCalls
from typed_raft.client.stand_ins import StandIn, take_stand_in
from typed_raft.client.sync_adapter import SyncAdapter
from typed_raft.client.unclosed import Backlog, finalizer
from typed_raft.driver.resolver import RESOLVER
from util.dialing import refuse_self_connection

# ruff: noqa: ANN401  # the overrides pass on arguments that differ between the versions of redis-py
# mypy: allow-untyped-calls


async def sleep(seconds: float) -> None:
    """Block the thread."""
    time.sleep(seconds)


def _encode_numbers(words: Iterable[object]) -> list[object]:
    """Return a command's words with the numbers as text.

    Older versions of redis-py leave that to hiredis, which crashes the process if Ctrl-C interrupts the conversion.
    """
    return [repr(word).encode() if type(word) is int or isinstance(word, float) else word for word in words]


class _Resolving(redis.Connection):
    """The TCP layer of a connection. It is below the TLS layer, which needs the host's name."""

    def _connect(self) -> Any:
        name = self.host
        *others, last = RESOLVER.resolve(name, self.socket_connect_timeout or 0)
        try:
            for ip in others:
                self.host = ip
                with suppress(OSError):
                    return refuse_self_connection(super()._connect())
            self.host = last
            return refuse_self_connection(super()._connect())
        finally:
            self.host = name


class _Connection(redis.Connection):
    _sock: Any
    on_invalidation: Callable[[list[object]], None] | None = None
    """With client-side caching, the function by which redis-py applies an invalidation to its cache."""

    def __init__(self, *, nodes: Cluster, **options: Any) -> None:
        super().__init__(**options)
        self._cluster = nodes
        self._builder = RequestBuilder(options)
        self.mutex = threading.RLock()

    @property
    def has_session(self) -> bool:
        """True if the connection has a session."""
        return (adapter := self._sock) is not None and adapter.core.writer.session is not None

    def disconnect_if_unusable(self) -> None:
        """Close an adapter that is inherited from the parent process, or whose last request was interrupted."""
        if (adapter := self._sock) is not None and not adapter.is_reusable:
            self.disconnect()

    def free_sessions(self) -> None:
        """Close the session of this connection, and the spare ones."""
        self._adapter().free_sessions()
        self.read_response()

    def connect(self) -> None:
        adapter = self._sock
        if self.on_invalidation and adapter is not None and (adapter.is_closed or adapter.is_finalized):
            self.disconnect()  # `can_read` does not report it
        self.connect_check_health(check_health=False)  # a PING would read a reply of the pipelined handshake

    def _connect(self) -> Any:
        self.pid = os.getpid()
        adapter = SyncAdapter(self._cluster, self._open_socket, self.on_invalidation and self._invalidate)
        if self.credential_provider is not None:
            adapter.follow_provider(self.credential_provider, self.encoder.encode)
        return adapter

    def _invalidate(self, keys: list[bytes] | None) -> None:
        assert self.on_invalidation is not None
        self.on_invalidation([b"invalidate", keys])

    def _open_socket(self, address: SocketAddress, timeout_s: float) -> socket.socket:
        """Connect to a node with redis-py's options for TCP and TLS."""
        RESOLVER.prefetch(self._cluster.addresses)
        self.host, self.port = address
        self.socket_timeout = self.socket_connect_timeout = min(timeout_s, 3600)
        try:
            opened: socket.socket = super()._connect()
            return opened
        finally:
            self.socket_timeout = None

    def _adapter(self) -> SyncAdapter:
        if self._sock is None:
            self.connect_check_health(check_health=False)
        adapter: SyncAdapter | None = self._sock
        if adapter is None:
            raise NoNodeError("UNAVAILABLE the connection was closed")
        return adapter

    def send_command(self, *words: Any, **options: Any) -> None:
        if (request := self._builder.build(words)) is None:
            super().send_command(*_encode_numbers(words), **options)
        else:
            self.send_packed_command(Unpacked((request,)), options.get("check_health", True))

    def pack_commands(self, commands: Any) -> Any:
        return super().pack_commands([_encode_numbers(words) for words in commands])

    def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        adapter = self._adapter()
        if check_health:
            self.check_health()
        try:
            adapter.send([command] if isinstance(command, bytes) else command)
        except BaseException:
            self.disconnect()
            raise

    def can_read(self, timeout: float | None = 0) -> bool:
        """Return True if a reply or message is unread.

        Before redis-py uses a cached reply, it reads all that the reply's connection has received, although another
        thread may be waiting for it. So a connection with a cache applies invalidations itself, and reports nothing.
        """
        adapter = self._sock
        if self.on_invalidation is None or (adapter is not None and adapter.is_subscriber):
            return self._adapter().can_read(timeout)
        if adapter is not None:
            adapter.update_cache()
        return False

    def read_response(self, *arguments: Any, **options: Any) -> Any:
        if (adapter := self._sock) is None:
            raise NoReplyError("UNKNOWN the connection was closed")
        try:
            reply = super().read_response(*arguments, **options)
        except redis.RedisError as error:
            if (translated := adapter.translate(error)) is error:
                raise
            raise translated from None
        adapter.note_reply()
        return reply


class _PlainConnection(_Connection, _Resolving):
    pass


class _TlsConnection(_Connection, redis.SSLConnection, _Resolving):
    def _wrap_socket_with_ssl(self, sock: socket.socket) -> Any:
        if self.ssl_validate_ocsp or self.ssl_validate_ocsp_stapled:  # only redis-py's own handshake checks that
            return super()._wrap_socket_with_ssl(sock)
        assert self._cluster.tls is not None
        return self._cluster.tls.context().wrap_socket(sock, server_hostname=self.host)


def _unwrapped(connection: Any) -> Any:
    """Return the `_Connection` inside the wrapper that redis-py adds for client-side caching."""
    return getattr(connection, "_conn", connection)


def _free_spare_sessions(kind: Any, options: dict[str, Any]) -> None:
    """Close the spare sessions of a pool without using the pool, which may have been finalized."""
    if options["nodes"].spare_sessions:
        connection = kind(**options)
        try:
            with time_limit(FREEING_TIMEOUT_S):
                connection.free_sessions()
        finally:
            connection.disconnect()


_backlog: Final = Backlog()


class _Pool(redis.ConnectionPool):
    close_count = 0
    """The number of times that the client which owns this pool was closed."""

    @finalizer
    def __del__(self) -> None:
        self.abandon(includes_used=True)
        super().__del__()  # older versions of redis-py have none

    def abandon(self, *, includes_used: bool) -> None:
        """Disconnect without waiting for the network, and free the sessions in the background."""
        if self.pid == os.getpid():
            self.calls.abandon()
            super().disconnect(includes_used)
            if self.connection_kwargs["nodes"].spare_sessions:
                _backlog.add(partial(_free_spare_sessions, self.connection_class, self.connection_kwargs))

    def reset(self) -> None:
        # redis-py calls this at first and after a fork. Some of its versions use a lock that is not reentrant, on which
        # a request from a signal handler would deadlock, or keep a lock that a thread of the parent process holds.
        if getattr(self, "pid", None) != os.getpid():
            self._lock = threading.RLock()
            self.calls = ThreadCalls(self)
        self._made: list[Any] = []
        super().reset()
        _pools.add(self)
        _free_sessions_on_exit_of_worker(os.getpid())

    def count_in_use(self) -> int:
        """Return the number of connections that are taken from the pool."""
        return len(self._in_use_connections)

    def close_idle(self, kept: int) -> None:
        """Close the idle connections, except the `kept` ones that would be used next."""
        with self._lock:
            for connection in self._available_connections[: -kept if kept > 0 else None]:
                connection.disconnect()

    def make_connection(self) -> Any:
        connection: Any = super().make_connection()
        self._made.append(connection)
        if (inner := _unwrapped(connection)) is not connection:
            inner.on_invalidation = connection._on_invalidation_callback
            connection.health_check_interval = 0  # a subscriber reads this, but redis-py's wrapper lacks it
        return connection

    def get_connection(self, *arguments: Any, **options: Any) -> Any:
        pauses = self.calls.pauses_for_loans(time.monotonic)
        while True:
            try:
                return take_stand_in(self) or super().get_connection(*arguments, **options)
            except redis.ConnectionError as error:
                if not (is_pool_full(error) and (pause_s := next(pauses, 0))):
                    raise
            time.sleep(pause_s)

    def release(self, connection: Any) -> None:
        if not isinstance(connection, StandIn):
            _unwrapped(connection).disconnect_if_unusable()
            super().release(connection)

    def disconnect(self, inuse_connections: bool = True) -> None:
        if inuse_connections:
            self.calls.end_waits()
        try:
            self.free_sessions(includes_used=inuse_connections)
        finally:
            super().disconnect(inuse_connections)

    def free_sessions(self, *, includes_used: bool) -> None:
        """Disconnect the connections except one, which then closes the sessions of all."""
        self.calls.close(includes_used=includes_used)
        spare = self.connection_kwargs["nodes"].spare_sessions
        connections = self._made.copy()
        if self.pid != os.getpid() or not (spare or any(_unwrapped(each).has_session for each in connections)):
            return
        with suppress(redis.RedisError), time_limit(FREEING_TIMEOUT_S):
            last: Any = self.get_connection()
            try:
                super().disconnect(inuse_connections=False)
                for connection in connections if includes_used else ():
                    if connection is not last:
                        connection.disconnect()
                _unwrapped(last).free_sessions()
            finally:
                self.release(last)
        spare.clear()


_pools: Final[weakref.WeakSet[_Pool]] = weakref.WeakSet()


@atexit.register  # before the hook that releases leases, so it runs after that one
def _free_sessions_on_exit() -> None:
    _backlog.finish(partial(pool.free_sessions, includes_used=False) for pool in list(_pools))


@cache
def _free_sessions_on_exit_of_worker(_pid: int) -> None:
    """Register, once per process, with `multiprocessing`, whose children do not run the hooks of `atexit`."""
    if multiprocessing.parent_process():
        multiprocessing.util.Finalize(None, _free_sessions_on_exit, exitpriority=-1)


def _alone(pool: object, commands: Iterable[Sequence[object]], send: Callable[[], Any]) -> Any:
    """Send commands on a connection of their own. RQ copies a client with a pool of redis-py."""
    return pool.calls.alone(send) if isinstance(pool, _Pool) and not pool.calls.may_block(commands) else send()


class _Pipeline(redis.client.Pipeline):
    @finalizer
    def __del__(self) -> None:
        if self.watching and self.connection:  # redis-py would send UNWATCH, and wait for the reply
            self.connection.disconnect()
        self.watching = False
        self.reset()

    def immediate_execute_command(self, *arguments: Any, **options: Any) -> Any:
        """Send a command between WATCH and MULTI. It bypasses the cache, because the transaction relies on it."""
        options.pop("keys", None)
        return super().immediate_execute_command(*arguments, **options)

    def raise_first_error(self, commands: Any, response: Any) -> None:
        raise_for_pipeline(response)
        super().raise_first_error(commands, response)

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        send, is_queued = partial(super().execute, raise_on_error), bool(self.transaction) or self.explicit_transaction
        commands = () if is_queued else (words for words, _ in self.command_stack)  # nothing blocks after MULTI
        try:
            replies: list[Any] = send() if self.connection else _alone(self.connection_pool, commands, send)
        except redis.WatchError as error:
            # redis-py reports a lost reply to EXEC as a conflict, and `transaction()` would repeat the writes.
            if isinstance(lost := error.__context__, NoReplyError) and "while watching" in str(error):
                raise lost from lost.__cause__
            raise
        finally:
            if self.command_stack:  # it has waited for a connection in vain
                self.reset()
        return replies


class Client(redis.Redis):
    """The redis-py client that `connect` returns."""

    connection_pool: _Pool
    before_close: Callable[[Client], None] | None = None
    """The function that releases this client's leases."""
    _close_count = 0

    @finalizer
    def __del__(self) -> None:
        # redis-py would call `close`, which waits for the network. A client with leases is never garbage.
        connection, self.connection = self.connection, None
        if connection is not None:
            self.connection_pool.release(connection)
        if self.auto_close_connection_pool:
            self.connection_pool.abandon(includes_used=False)  # a pipeline or a subscriber may outlive its client

    @property
    def close_count(self) -> int:
        """A number that grows whenever this client is closed, or the one whose `client()` has returned it."""
        return self._close_count + self.connection_pool.close_count

    def close(self) -> None:
        """End the watches of this client, release its leases, and close its connections."""
        self._close_count += 1
        self.connection_pool.close_count += self.auto_close_connection_pool
        try:
            if self.before_close:
                self.before_close(self)
        finally:
            super().close()

    def execute_command(self, *arguments: Any, **options: Any) -> Any:
        """Send a command, and return its reply."""
        if self.connection is None:
            send, pool = partial(super().execute_command, *arguments, **options), self.connection_pool
            # A cache needs the reads on its own connections, and a write's invalidation before that write's reply.
            may_share = arguments[0] in POOL_OF if pool.cache is None else arguments[0] == "OCALL"
            if may_share and isinstance(pool, _Pool):
                return pool.calls.call(self, arguments, options, send)
            return _alone(pool, (arguments,), send)
        connection = _unwrapped(self.connection)
        with connection.mutex:  # the connection of `client()` does not pass through the pool
            connection.disconnect_if_unusable()
            return super().execute_command(*arguments, **options)

    def pipeline(self, transaction: bool = True, shard_hint: Any = None) -> redis.client.Pipeline:
        """Return a pipeline whose errors describe the outcome of all its commands."""
        return _Pipeline(self.connection_pool, self.response_callbacks, transaction, shard_hint)


def connect(
    addresses: Addresses,
    *,
    username: str | None = None,
    password: str | None = None,
    ssl: bool = False,
    timeout_s: float = REPLY_TIMEOUT_S,
    failover_timeout_s: float = FAILOVER_TIMEOUT_S,
    **options: Any,
) -> redis.Redis:
    """Return a redis-py client that fails over between the nodes, and executes each request exactly once.

    `addresses` names one or more nodes as `host:port`, in a list or separated by commas.

    A request waits for as long as its node is working on it, and up to `failover_timeout_s` for a node with a majority.
    Then it raises UnavailableError if it was not executed, and UnknownOutcomeError if it may have been. `timeout_s`
    limits the wait for a reply from a proxy, which does not show that it is working. `options` are those of
    redis-py, such as `decode_responses`, `db` and `ssl_ca_certs`. With `cache_config`, repeated reads are served from
    a cache in this process, and may be stale.
    """
    if uses_cache(options):
        options["protocol"] = 3
    options = Cluster(addresses, timeout_s, failover_timeout_s).pool_options(options, is_tls=ssl)
    kind = _TlsConnection if ssl else _PlainConnection
    pool = _Pool(kind, username=username, password=password, **options)
    check_connection(kind, pool.connection_kwargs)
    return Client.from_pool(pool)
