"""Those who come to a node for something that takes a while: each on a thread of its own, and not too many."""

import contextlib
import logging
import socket
import threading
from collections.abc import Callable
from typing import Final, Generic, TypeVar

from server.net.errors import ClusterError
from server.net.hello import Refusal, encode_hello

SOCKET_TIMEOUT_S: Final = 30.0
"""Who takes nothing for so long has gone."""

WORKERS_MAX: Final = 8

_LOG: Final = logging.getLogger("request.failed")

Request = TypeVar("Request")


class WorkerThreads(Generic[Request]):
    """`handle` answers one of them, and raises ClusterError, or TimeoutError, for a refusal; `name` is for threads."""

    def __init__(self, name: str, handle: Callable[[socket.socket, Request], None]) -> None:
        self._name: Final = name
        self._answer: Final = handle
        self._room: Final = threading.Semaphore(WORKERS_MAX)

    def take(self, stream: socket.socket, asked: Request) -> None:
        """Take a connection over; for the core's thread."""
        if not self._room.acquire(blocking=False):
            stream.close()
            return
        try:
            threading.Thread(target=self._handle, args=(stream, asked), name=self._name, daemon=True).start()
        except RuntimeError as error:  # the process has reached its limit of threads
            _LOG.warning("Cannot serve a %s request: %s.", self._name, error)
            self._room.release()
            stream.close()

    def _handle(self, stream: socket.socket, asked: Request) -> None:
        try:
            with contextlib.suppress(OSError), stream:
                stream.settimeout(SOCKET_TIMEOUT_S)
                try:
                    self._answer(stream, asked)
                except (ClusterError, TimeoutError) as error:
                    stream.sendall(encode_hello(Refusal(reason=str(error))))
        except Exception:  # noqa: BLE001  # one request fails, and the node continues
            _LOG.exception("Cannot serve a %s request: unexpected error.", self._name)
        finally:
            self._room.release()
