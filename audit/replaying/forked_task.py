"""Execution of a function in a forked child process, in parallel with the parent."""

import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable
from multiprocessing.connection import Connection
from typing import Final

from util.systems import usable_cpus


def can_fork_task() -> bool:
    """Return True on Linux with a second CPU and only one thread: `fork` does not copy other threads."""
    return sys.platform == "linux" and usable_cpus() > 1 and threading.active_count() == 1


class ForkedTask[T]:
    """A call of `work` in a forked child process, which inherits all data that the parent has already loaded."""

    def __init__(self, work: Callable[[], T]) -> None:
        context = multiprocessing.get_context("fork")
        receiving, sending = context.Pipe(duplex=False)
        self._work: Final = work
        self._receiving: Final[Connection] = receiving
        self._process: Final = context.Process(target=_send, args=(work, sending), daemon=True)
        self._process.start()
        sending.close()

    def result(self) -> T:
        """Wait for the child's result. If the child exits without one, run the work here to raise its error."""
        try:
            done: T = self._receiving.recv()
        except EOFError:
            done = self._work()
        finally:
            self._receiving.close()
            self._process.join()
        return done


def _send[T](work: Callable[[], T], sending: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # on Ctrl-C, the parent ends this daemon process
    try:
        sending.send(work())
    except Exception:  # noqa: BLE001 # the parent repeats the work and raises the error
        os._exit(1)
