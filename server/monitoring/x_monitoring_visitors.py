"""So many look at a node's figures at once; whoever only holds a place has to give it to the next one."""

import contextlib
import socket
import threading
from typing import Final

VISITORS_MAX: Final = 32
"""So many are answered at once."""

LEAVES_WITHIN_S: Final = 0.1
"""Who was sent away is given so long to make room."""


class Visitors:
    """By their addresses. Who has not shown yet that he may look makes room, the longest first: so health is reachable.

    One thread lets them in, and each of them has one of its own.
    """

    def __init__(self) -> None:
        self._room: Final = threading.Semaphore(VISITORS_MAX)
        self._lock: Final = threading.Lock()
        self._strangers: Final[dict[object, socket.socket]] = {}
        """Another handle of each connection: TLS takes the first one over."""

    def enter(self, address: object, stream: socket.socket) -> bool:
        """Whether there is room for one more."""
        if not self._room.acquire(blocking=False) and not self._make_room():
            return False
        try:
            handle = stream.dup()
        except OSError:  # no more files can be opened now
            self._room.release()
            return False
        with self._lock:
            self._strangers[address] = handle
        return True

    def _make_room(self) -> bool:
        while True:
            with self._lock:
                oldest = next(iter(self._strangers), None)
            if oldest is None:
                return False
            self.known(oldest, is_welcome=False)
            if self._room.acquire(timeout=LEAVES_WITHIN_S):
                return True

    def known(self, address: object, *, is_welcome: bool = True) -> None:
        """This one may look, and stays until he is answered; or he may not, and is sent away."""
        with self._lock:
            stream = self._strangers.pop(address, None)
        if stream is not None:
            if not is_welcome:
                with contextlib.suppress(OSError):
                    stream.shutdown(socket.SHUT_RDWR)
            stream.close()

    def leave(self, address: object) -> None:
        """Give the place back."""
        self.known(address)
        self._room.release()
