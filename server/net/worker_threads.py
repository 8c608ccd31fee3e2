"""Bounded worker threads for slow requests, such as backups and joins by invitation: one thread per connection."""

import contextlib
import logging
import socket
import threading
from collections.abc import Callable
from typing import Final

from protocol.net.errors import ClusterError
from protocol.net.hello import Refusal, encode_hello
from util.latin1 import encodable
from util.threads import NO_THREAD, try_start

SOCKET_TIMEOUT_S: Final = 30.0
"""Timeout in seconds for each read or write of a worker; a client that stalls for longer is disconnected."""

WORKERS_MAX: Final = 8

_LOG: Final = logging.getLogger("request.failed")


class WorkerThreads[Request]:
    """Runs `handle` for each request on a new thread called `name`, at most `WORKERS_MAX` at a time.

    If `handle` raises ClusterError or TimeoutError, the client receives a `Refusal` with its message.
    """

    def __init__(self, name: str, handle: Callable[[socket.socket, Request], None]) -> None:
        self._name: Final = name
        self._handler: Final = handle
        self._slots: Final = threading.Semaphore(WORKERS_MAX)

    def take(self, stream: socket.socket, request: Request) -> None:
        """Serve the connection on a new thread, or close it if all workers are busy. Called on the core thread."""
        if not self._slots.acquire(blocking=False):
            stream.close()
            return
        if try_start(self._name, lambda: self._handle(stream, request)) is None:
            _LOG.warning("Cannot serve a %s request: %s.", self._name, NO_THREAD)
            self._slots.release()
            stream.close()

    def _handle(self, stream: socket.socket, request: Request) -> None:
        try:
            with contextlib.suppress(OSError), stream:
                stream.settimeout(SOCKET_TIMEOUT_S)
                try:
                    self._handler(stream, request)
                except (ClusterError, TimeoutError) as error:
                    stream.sendall(encode_hello(Refusal(reason=encodable(str(error)))))
        except Exception:  # noqa: BLE001  # one request fails, and the node continues
            _LOG.exception("Cannot serve a %s request: unexpected error.", self._name)
        finally:
            self._slots.release()
