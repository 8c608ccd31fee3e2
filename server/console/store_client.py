"""The console's Redis connection to a node, with the viewer's login."""

import socket
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from typing import Any, Final, TypeAlias

import hiredis

from server.net.address import HostPort
from server.net.errors import ClusterError
from server.net.tls import Tls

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
}


class StoreClient:
    """A blocking connection. All methods raise ConsoleError."""

    def __init__(self, address: HostPort, tls: Tls | None, timeout_s: float) -> None:
        self._reader: Final = hiredis.Reader(encoding="latin-1")
        self._received = 0
        try:
            stream = socket.create_connection((address.host, address.port), timeout=timeout_s)
            if tls is not None:
                with stream:  # wrapping detaches it
                    stream = tls.dial(stream)
        except (OSError, ClusterError) as error:
            raise ConsoleError(f"Cannot connect to {address}: {error}.") from None
        self._stream: Final = stream

    def close(self) -> None:
        """Close the connection."""
        self._stream.close()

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
        encoded = (tuple(str(word).encode("latin-1") for word in words) for words in commands)
        try:
            self._stream.sendall(b"".join(map(hiredis.pack_command, encoded)))  # type: ignore[arg-type] # incomplete stub
            return [self._next_reply() for _ in commands]
        except OSError as error:
            raise ConsoleError(f"The node did not reply: {error}.") from None

    def _next_reply(self) -> Reply:
        while (reply := self._reader.gets()) is False:
            if not (data := self._stream.recv(256 * 1024)):
                raise ConsoleError("The node closed the connection.")
            self._received += len(data)
            if self._received > RECEIVED_BYTES_MAX:
                text = f"This page has over {RECEIVED_BYTES_MAX >> 20} MB of data; read it with a Redis client."
                raise ConsoleError(text, HTTPStatus.UNPROCESSABLE_ENTITY)
            self._reader.feed(data)
        return reply


def _failure(reply: hiredis.ReplyError) -> ConsoleError:
    return ConsoleError(str(reply), _STATUSES.get(str(reply).partition(" ")[0], HTTPStatus.SERVICE_UNAVAILABLE))
