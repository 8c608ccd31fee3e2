"""The end of blocking clients that the application never closes.

The garbage collector can interrupt any thread at any point, and finalizes the objects of a cycle in no defined order.
So a finalizer only closes sockets. The sessions are closed later, by another thread and on a new connection.
"""

import _thread
import math
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import wraps
from typing import Final

BACKLOG_MAX: Final = 1000
EXIT_TIMEOUT_S: Final = 2.0
"""Limits of the work that waits, and of the time that an exiting process gives it. Sessions that remain expire."""


def finalizer[T](method: Callable[[T], None]) -> Callable[[T], None]:
    """Decorate a `__del__`. It is skipped when the interpreter ends, because a daemon thread may have left a lock."""
    is_finalizing = sys.is_finalizing  # the module's names may be gone by then

    @wraps(method)
    def finalize(self: T) -> None:
        if not is_finalizing():
            with suppress(Exception):  # as in redis-py: the constructor may have failed
                method(self)

    return finalize


class Backlog:
    """The work that finalizers leave behind. A thread runs it in order, and exists only while there is some."""

    def __init__(self) -> None:
        self._reset()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._waiting = deque[Callable[[], None]](maxlen=BACKLOG_MAX)
        self._running = threading.Lock()

    def add(self, work: Callable[[], None]) -> None:
        """Run `work` soon. This takes no lock and does not wait, unlike `threading.Thread.start`."""
        self._waiting.append(work)
        if not self._running.locked():
            _thread.start_new_thread(self._run, ())

    def finish(self, first: Iterable[Callable[[], None]]) -> None:
        """Run `first` and then the remaining work in this thread, for at most `EXIT_TIMEOUT_S`."""
        until = time.monotonic() + EXIT_TIMEOUT_S
        for work in first:
            if time.monotonic() < until:
                work()
        if self._running.acquire(timeout=max(until - time.monotonic(), 0)):
            self._drain(until)

    def _run(self) -> None:
        while self._waiting and self._running.acquire(blocking=False):
            self._drain(math.inf)

    def _drain(self, until: float) -> None:
        try:
            while self._waiting and time.monotonic() < until:
                with suppress(Exception):  # no caller is left to handle it
                    self._waiting.popleft()()
        finally:
            self._running.release()
