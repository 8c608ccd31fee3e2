"""The console's Redis connection to a node, with the viewer's login."""

from collections.abc import Iterable, Sequence
from http import HTTPStatus
from typing import Any, Final, TypeAlias

import hiredis

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.resp_connection import ConnectionClosedError, RespConnection, open_stream
from protocol.net.tls import Tls

RECEIVED_BYTES_MAX: Final = 32 * 1024 * 1024
"""Maximum bytes that one request of the console may read from the store."""

Reply: TypeAlias = Any
"""A RESP2 reply, whose shape depends on its command. Strings are Latin-1, with one character per byte."""

Words: TypeAlias = Sequence[str | int]


class ConsoleError(Exception):
    """A request of the console has failed. The message is for the viewer."""

    def __init__(self, message: str, status: HTTPStatus = HTTPStatus.SERVICE_UNAVAILABLE) -> None:
        super().__init__(message)
        self.status: Final = status


_STATUSES: Final = {
    "NOPERM": HTTPStatus.FORBIDDEN,
    "NOAUTH": HTTPStatus.UNAUTHORIZED,
    "WRONGPASS": HTTPStatus.UNAUTHORIZED,
    "ERR": HTTPStatus.BAD_REQUEST,
    "WRONGTYPE": HTTPStatus.BAD_REQUEST,
}


class StoreClient(RespConnection):
    """A blocking connection. All methods raise ConsoleError."""

    def __init__(self, address: HostPort, tls: Tls | None, timeout_s: float) -> None:
        self._received = 0
        try:
            super().__init__(open_stream(address, timeout_s, None if tls is None else tls.dial))
        except (OSError, ClusterError) as error:
            raise ConsoleError(f"Cannot connect to {address}: {error}.") from None

    def call(self, *words: str | int) -> Reply:
        """Run a command. An error reply raises."""
        (reply,) = self._exchange([words])
        if isinstance(reply, hiredis.ReplyError):
            raise _failure(reply)
        return reply

    def try_all(self, commands: Iterable[Words], *, must_be_permitted: bool = False) -> list[Reply]:
        """Run commands as a pipeline. A reply is None if its key has changed, or if the viewer lacks the permission."""
        replies = self._exchange(list(commands))
        tolerated = ("WRONGTYPE", "ERR") if must_be_permitted else ("WRONGTYPE", "ERR", "NOPERM")
        for reply in replies:
            if isinstance(reply, hiredis.ReplyError) and not str(reply).startswith(tolerated):
                raise _failure(reply)
        return [None if isinstance(reply, hiredis.ReplyError) else reply for reply in replies]

    def _exchange(self, commands: Sequence[Words]) -> list[Reply]:
        try:
            return list(self.exchange(commands))
        except ConnectionClosedError:
            raise ConsoleError("The node closed the connection.") from None
        except OSError as error:
            raise ConsoleError(f"The node did not reply: {error}.") from None

    def _receive(self) -> bytes:
        data = super()._receive()
        self._received += len(data)
        if self._received > RECEIVED_BYTES_MAX:
            text = f"This page has over {RECEIVED_BYTES_MAX >> 20} MB of data; read it with a Redis client."
            raise ConsoleError(text, HTTPStatus.UNPROCESSABLE_ENTITY)
        return data


def _failure(reply: hiredis.ReplyError) -> ConsoleError:
    return ConsoleError(str(reply), _STATUSES.get(str(reply).partition(" ")[0], HTTPStatus.SERVICE_UNAVAILABLE))
