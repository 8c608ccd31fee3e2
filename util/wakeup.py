"""An interruptible sleep for periodic threads."""

import contextlib
import threading
from typing import Final


class Wakeup:
    """An event for one waiting thread, which each wait clears. `threading.Event` creates a lock for every wait."""

    def __init__(self) -> None:
        self._cleared: Final = threading.Lock()
        self._cleared.acquire()

    def set(self) -> None:
        """End the current wait, or else the next one."""
        with contextlib.suppress(RuntimeError):  # it is set already
            self._cleared.release()

    def wait(self, timeout_s: float | None = None) -> bool:
        """Sleep until `set` is called, or for at most `timeout_s`. Return True if it was called."""
        return self._cleared.acquire(timeout=-1 if timeout_s is None else timeout_s)
