"""`connect` for asyncio: redis-py's client, with connections that follow a `Route`."""

import asyncio
import inspect
import os
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Any, Final

import redis.asyncio
from redis.exceptions import NoPermissionError

from typed_raft.client.errors import NoReplyError, raise_for_pipeline
from typed_raft.client.failover import FAILOVER_TIMEOUT_S, TIMEOUT_S, Addresses, Nodes, Route, require_majority

# ruff: noqa: ANN401  # the overrides pass on arguments that differ between the versions of redis-py
# mypy: allow-untyped-calls

_inherited: Final[list[object]] = []
"""The streams of a parent process. Finalizing one would use the parent's event loop."""


class _Connection(redis.asyncio.Connection):
    def __init__(self, *, nodes: Nodes, **options: Any) -> None:
        super().__init__(**options)
        self._route = Route(nodes)
        self._pid = os.getpid()

    def _abandon_if_inherited(self) -> None:
        """Give up a socket of the parent process, without an effect on the parent's use of it."""
        if self._pid == os.getpid():
            return
        if self._writer is not None:
            _inherited.append(self._writer)
            # Both processes share one epoll instance, from which closing the stream would remove the socket.
            with suppress(OSError), open(os.devnull, "rb") as null:  # noqa: PTH123  # not a path of ours
                if stream := self._writer.get_extra_info("socket"):
                    os.dup2(null.fileno(), stream.fileno(), inheritable=False)
        self._pid, self._reader, self._writer = os.getpid(), None, None
        self._route.note_disconnect()

    async def disconnect(self, *arguments: Any, **options: Any) -> None:
        self._abandon_if_inherited()
        await super().disconnect(*arguments, **options)
        self._route.note_disconnect()

    async def disconnect_if_unusable(self) -> None:
        """Close a socket that is inherited from the parent process, or whose last request was interrupted."""
        self._abandon_if_inherited()
        if self._route.has_unread_replies:
            await self.disconnect(nowait=True)

    async def connect(self) -> None:
        self._abandon_if_inherited()
        if self._route.is_outdated:
            await self.disconnect(nowait=True)
        await self.connect_check_health()

    async def connect_check_health(self, *_: Any, **__: Any) -> None:
        if not self.is_connected:
            await self._route.open(self._connect_once, asyncio.sleep)

    async def _connect_once(self) -> None:
        self.host, self.port = self._route.address
        self.socket_connect_timeout = self._route.send_timeout_s
        # The callbacks restore subscriptions, after which ROLE is not allowed.
        callbacks, self._connect_callbacks = self._connect_callbacks, []
        try:
            await super().connect_check_health(check_health=False)
            await self.send_command("ROLE", check_health=False)
            with suppress(NoPermissionError):
                require_majority(await self.read_response())
            for reference in callbacks:
                if (callback := reference()) and inspect.isawaitable(result := callback(self)):
                    await result
        except BaseException:
            await self.disconnect(nowait=True)
            raise
        finally:
            self._connect_callbacks = callbacks

    async def send_command(self, *command: Any, **options: Any) -> None:
        self._route.note([command])
        await super().send_command(*command, **options)

    def pack_commands(self, commands: Iterable[Iterable[Any]]) -> Any:
        self._route.note(listed := [tuple(command) for command in commands])
        return super().pack_commands(listed)

    async def send_packed_command(self, command: Any, check_health: bool = True) -> None:
        with self._route.sending() as expect_replies:
            await self.connect_check_health()
            if check_health:
                await self.check_health()
            self.socket_timeout = None  # redis-py would use `wait_for`, which can lose a cancellation in Python 3.11
            expect_replies()
            try:
                async with asyncio.timeout(self._route.send_timeout_s):
                    await super().send_packed_command(command, check_health=False)
            except TimeoutError:
                raise redis.TimeoutError("Timeout writing to socket") from None

    async def read_response(self, *arguments: Any, **options: Any) -> Any:
        with self._route.reading():
            self.socket_timeout = self._route.read_timeout_s
            return await super().read_response(*arguments, **options)


class _TlsConnection(_Connection, redis.asyncio.SSLConnection):
    pass


class _Pool(redis.asyncio.ConnectionPool):
    async def release(self, connection: Any) -> None:
        await connection.disconnect_if_unusable()
        await super().release(connection)


class _Pipeline(redis.asyncio.client.Pipeline):
    def raise_first_error(self, commands: Any, response: Any) -> None:
        raise_for_pipeline(response)
        super().raise_first_error(commands, response)

    async def execute(self, raise_on_error: bool = True) -> list[Any]:
        try:
            return await super().execute(raise_on_error)
        except redis.WatchError as error:
            # redis-py reports a lost reply to EXEC as a conflict, and `transaction()` would repeat the writes.
            if isinstance(lost := error.__context__, NoReplyError) and "while watching" in str(error):
                raise lost from lost.__cause__
            raise


class Client(redis.asyncio.Redis):
    """The redis-py client that `connect` returns."""

    before_close: Callable[["Client"], Awaitable[None]] | None = None
    """The function that releases this client's leases."""

    async def aclose(self, close_connection_pool: bool | None = None) -> None:
        """Release the leases of this client, and close its connections."""
        try:
            if self.before_close:
                await self.before_close(self)
        finally:
            await super().aclose(close_connection_pool)

    async def _send_command_parse_response(self, conn: Any, *arguments: Any, **options: Any) -> Any:
        await conn.disconnect_if_unusable()  # the connection of `client()` does not pass through the pool
        return await super()._send_command_parse_response(conn, *arguments, **options)

    def pipeline(self, transaction: bool = True, shard_hint: str | None = None) -> redis.asyncio.client.Pipeline:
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
) -> redis.asyncio.Redis:
    """Return an asyncio client of redis-py that behaves like the one from `typed_raft.connect`."""
    options = Nodes(addresses, timeout_s, failover_timeout_s).pool_options(options, is_tls=ssl)
    kind = _TlsConnection if ssl else _Connection
    return Client.from_pool(_Pool(kind, username=username, password=password, **options))
