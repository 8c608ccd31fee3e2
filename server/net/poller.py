"""Which of many sockets can be read or written: epoll, or what the system has instead."""

import select
import selectors
import sys
from typing import Final, Protocol

READ: Final = 1
WRITE: Final = 4
"""As epoll has them; whatever else it reports is an end or an error, which reading tells."""


class Poller(Protocol):
    """What `select.epoll` does; one can watch another by its `fileno`."""

    def fileno(self) -> int:
        """The descriptor that can be read when anything is ready."""

    def register(self, fd: int, eventmask: int = ...) -> None:
        """Watch `fd`."""

    def modify(self, fd: int, eventmask: int) -> None:
        """Watch `fd` for something else, or with 0 only for its end."""

    def unregister(self, fd: int) -> None:
        """Watch `fd` no longer."""

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """Who is ready, and for what, after at most `timeout` seconds."""

    def close(self) -> None:
        """Give the descriptor back."""


class SelectorPoller:
    """The same by the module `selectors`, for systems without epoll."""

    def __init__(self) -> None:
        self._selector: Final = selectors.DefaultSelector()

    def fileno(self) -> int:
        """The descriptor of kqueue."""
        fileno: int = self._selector.fileno()
        return fileno

    def register(self, fd: int, eventmask: int = READ) -> None:
        """Watch `fd`."""
        events = (selectors.EVENT_READ if eventmask & READ else 0) | (selectors.EVENT_WRITE if eventmask & WRITE else 0)
        if events:
            self._selector.register(fd, events)

    def modify(self, fd: int, eventmask: int) -> None:
        """Watch `fd` for something else; with 0, its end is noticed when it is watched again."""
        self.unregister(fd)
        self.register(fd, eventmask)

    def unregister(self, fd: int) -> None:
        """Watch `fd` no longer."""
        if fd in self._selector.get_map():
            self._selector.unregister(fd)

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """Who is ready; all of them, for what is left out could be the same ones each time."""
        del maxevents
        return [
            (key.fd, (READ if events & selectors.EVENT_READ else 0) | (WRITE if events & selectors.EVENT_WRITE else 0))
            for key, events in self._selector.select(timeout)
        ]

    def close(self) -> None:
        """Give the descriptor back."""
        self._selector.close()


def poller() -> Poller:
    """The best that this system has."""
    return select.epoll() if sys.platform == "linux" else SelectorPoller()
