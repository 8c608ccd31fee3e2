"""Where connections come in."""

import socket
import sys
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from messages.ids import Instant
from server.net.poller import READ, Poller

ACCEPTS_PER_POLL: Final = 128

KEEPALIVE_IDLE_S: Final = 60
"""Who is silent for so long is asked by the system whether he is still there; after three such questions he is not."""


def _set_socket_options(listener: socket.socket) -> None:
    """What is accepted inherits it: answers leave at once, and who has gone without a word is noticed."""
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if sys.platform == "linux":
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_IDLE_S // 3)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)


class Acceptor:
    """Accepts connections for `take`; when the system has no room for one more, it is shut until `open` is called.

    Whoever comes meanwhile waits in the listener's queue.
    """

    def __init__(
        self,
        listener: socket.socket,
        poller: Poller,
        take: Callable[[socket.socket, Instant], None],
        audit: FilteringBoundLogger,
    ) -> None:
        listener.setblocking(False)
        _set_socket_options(listener)
        poller.register(listener.fileno(), READ)
        self._listener: Final = listener
        self._poller: Final = poller
        self._take: Final = take
        self._audit: Final = audit
        self._is_shut = False

    def look(self, at: Instant) -> None:
        """Accept who has come, up to a bound."""
        for _ in range(ACCEPTS_PER_POLL):
            try:
                stream, _address = self._listener.accept()
            except BlockingIOError:
                return
            except ConnectionError:
                continue  # gone before it was accepted
            except OSError as error:
                self._shut(error)
                return
            stream.setblocking(False)
            self._take(stream, at)

    def open(self) -> None:
        """Accept again."""
        if self._is_shut:
            self._is_shut = False
            self._poller.modify(self._listener.fileno(), READ)

    def _shut(self, error: OSError) -> None:
        """Most often there are too many open files; to look again at once would bring nothing."""
        self._is_shut = True
        self._poller.modify(self._listener.fileno(), 0)
        self._audit.warning("door.shut", error=error.strerror)
