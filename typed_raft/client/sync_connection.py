"""`connect` for threads: redis-py's client, with connections that follow a `Route`."""

import os
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any

import redis
from redis.exceptions import NoPermissionError

from typed_raft.client.errors import NoReplyError, raise_for_pipeline
from typed_raft.client.failover import FAILOVER_TIMEOUT_S, TIMEOUT_S, Addresses, Nodes, Route, require_majority
from typed_raft.client.runtime import run_blocking

# ruff: noqa: ANN401  # the overrides pass on arguments that differ between the versions of redis-py
# mypy: allow-untyped-calls


async def sleep(seconds: float) -> None:
    """Block the thread."""
    time.sleep(seconds)


class _Connection(redis.Connection):
    def __init__(self, *, nodes: Nodes, **options: Any) -> None:
        super().__init__(**options)
        self._route = Route(nodes)

    def connect(self) -> None:
        if self._route.is_outdated:
            self.disconnect()
        self.connect_check_health()

    def disconnect(self, *arguments: Any, **options: Any) -> None:
        super().disconnect(*arguments, **options)
        self._route.note_disconnect()

    def disconnect_if_unusable(self) -> None:
        """Close a socket that is inherited from the parent process, or whose last request was interrupted."""
        if self._route.has_unread_replies or self.pid != os.getpid():
            self.disconnect()

    def connect_check_health(self, *_: Any, **__: Any) -> None:
        if self._sock is None:
            run_blocking(self._route.open(self._connect_once, sleep))

    async def _connect_once(self) -> None:
        self.host, self.port = self._route.address
        self.pid = os.getpid()
        self.socket_timeout = self.socket_connect_timeout = self._route.send_timeout_s
        # The callbacks restore subscriptions, after which ROLE is not allowed.
        callbacks, self._connect_callbacks = self._connect_callbacks, []
        try:
            super().connect_check_health(check_health=False)
            self.send_command("ROLE", check_health=False)
            with suppress(NoPermissionError):
                require_majority(self.read_response())
            for reference in callbacks:
                if callback := reference():
                    callback(self)
        except BaseException:
            self.disconnect()
            raise
        finally:
            self._connect_callbacks = callbacks

    def send_command(self, *command: Any, **options: Any) -> None:
        self._route.note([command])
        super().send_command(*command, **options)

    def pack_commands(self, commands: Iterable[Sequence[object]]) -> Any:
        self._route.note(listed := list(commands))
        return super().pack_commands(listed)

    def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        with self._route.sending() as expect_replies:
            self.connect_check_health()
            if check_health:
                self.check_health()
            self._set_timeout(self._route.send_timeout_s)
            expect_replies()
            super().send_packed_command(command, check_health=False)

    def read_response(self, *arguments: Any, **options: Any) -> Any:
        with self._route.reading():
            self._set_timeout(self._route.read_timeout_s)
            return super().read_response(*arguments, **options)

    def _set_timeout(self, seconds: float | None) -> None:
        stream: Any = self._sock
        if stream is not None:
            stream.settimeout(seconds)


class _TlsConnection(_Connection, redis.SSLConnection):
    pass


class _Pool(redis.ConnectionPool):
    def reset(self) -> None:
        # redis-py calls this at first and after a fork. Some of its versions use a lock that is not reentrant, on which
        # a request from a signal handler would deadlock, or keep a lock that a thread of the parent process holds.
        if getattr(self, "pid", None) != os.getpid():
            self._lock = threading.RLock()
        super().reset()

    def release(self, connection: Any) -> None:
        connection.disconnect_if_unusable()
        super().release(connection)


class _Pipeline(redis.client.Pipeline):
    def raise_first_error(self, commands: Any, response: Any) -> None:
        raise_for_pipeline(response)
        super().raise_first_error(commands, response)

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        try:
            return super().execute(raise_on_error)
        except redis.WatchError as error:
            # redis-py reports a lost reply to EXEC as a conflict, and `transaction()` would repeat the writes.
            if isinstance(lost := error.__context__, NoReplyError) and "while watching" in str(error):
                raise lost from lost.__cause__
            raise


class Client(redis.Redis):
    """The redis-py client that `connect` returns."""

    before_close: Callable[["Client"], None] | None = None
    """The function that releases this client's leases."""

    def close(self) -> None:
        """Release the leases of this client, and close its connections."""
        try:
            if self.before_close:
                self.before_close(self)
        finally:
            super().close()

    def _send_command_parse_response(self, conn: Any, *arguments: Any, **options: Any) -> Any:
        conn.disconnect_if_unusable()  # the connection of `client()` does not pass through the pool
        return super()._send_command_parse_response(conn, *arguments, **options)

    def pipeline(self, transaction: bool = True, shard_hint: Any = None) -> redis.client.Pipeline:
        """Return a pipeline whose errors describe the outcome of all its commands."""
        return _Pipeline(self.connection_pool, self.response_callbacks, transaction, shard_hint)


def connect(
    addresses: Addresses,
    *,
    username: str | None = None,
    password: str | None = None,
    ssl: bool = False,
    timeout_s: float = TIMEOUT_S,
    failover_timeout_s: float = FAILOVER_TIMEOUT_S,
    **options: Any,
) -> redis.Redis:
    """Return a redis-py client that fails over between `addresses`, and never resends a request.

    A request waits up to `failover_timeout_s` for a node with a majority, and then up to `timeout_s` for its reply,
    plus the time for which it may block. It raises UnavailableError if it was not executed, and UnknownOutcomeError if
    it may have been. `options` are those of redis-py, such as `decode_responses`, `db` and `ssl_ca_certs`.
    """
    options = Nodes(addresses, timeout_s, failover_timeout_s).pool_options(options, is_tls=ssl)
    kind = _TlsConnection if ssl else _Connection
    return Client.from_pool(_Pool(kind, username=username, password=password, **options))
