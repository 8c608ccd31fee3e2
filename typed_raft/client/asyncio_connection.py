"""`connect` for asyncio: redis-py's client, with connections that follow a `Route`."""

import asyncio
import inspect
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import redis.asyncio
from redis.exceptions import NoPermissionError

from typed_raft.client.errors import NoReplyError, raise_for_pipeline
from typed_raft.client.failover import FAILOVER_TIMEOUT_S, TIMEOUT_S, Addresses, Nodes, Route, require_majority

# ruff: noqa: ANN401  # the overrides pass on arguments that differ between the versions of redis-py
# mypy: allow-untyped-calls


class _Connection(redis.asyncio.Connection):
    def __init__(self, *, nodes: Nodes, **options: Any) -> None:
        super().__init__(**options)
        self._route = Route(nodes)

    async def connect(self) -> None:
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
        with self._route.sending():
            await self.connect_check_health()
            if check_health:
                await self.check_health()
            self.socket_timeout = None  # redis-py would use `wait_for`, which can lose a cancellation in Python 3.11
            try:
                async with asyncio.timeout(self._route.send_timeout_s):
                    await super().send_packed_command(command, check_health=False)
            except TimeoutError:
                raise redis.TimeoutError("Timeout writing to socket") from None

    async def read_response(self, *arguments: Any, **options: Any) -> Any:
        with self._route.translating_errors():
            self.socket_timeout = self._route.read_timeout_s
            return await super().read_response(*arguments, **options)


class _TlsConnection(_Connection, redis.asyncio.SSLConnection):
    pass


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
    options = Nodes(addresses, timeout_s, failover_timeout_s).pool_options(options)
    kind = _TlsConnection if ssl else _Connection
    return Client.from_pool(redis.asyncio.ConnectionPool(kind, username=username, password=password, **options))
