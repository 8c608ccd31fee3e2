"""Doing a part of the work in a process of its own, while this one goes on."""

import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable
from multiprocessing.connection import Connection
from typing import Final, Generic, TypeVar

T = TypeVar("T")


def can_fork_task() -> bool:
    """Whether there is another processor, and this process can be copied as it is: threads are not."""
    return sys.platform == "linux" and len(os.sched_getaffinity(0)) > 1 and threading.active_count() == 1


class ForkedTask(Generic[T]):
    """`work` is begun by a copy of this process, which has all that was read by now."""

    def __init__(self, work: Callable[[], T]) -> None:
        context = multiprocessing.get_context("fork")
        receiving, sending = context.Pipe(duplex=False)
        self._work: Final = work
        self._receiving: Final[Connection] = receiving
        self._process: Final = context.Process(target=_send, args=(work, sending), daemon=True)
        self._process.start()
        sending.close()

    def result(self) -> T:
        """Wait for it; where the copy has ended without one, this process does the work, and raises what is wrong."""
        try:
            done: T = self._receiving.recv()
        except EOFError:
            done = self._work()
        finally:
            self._receiving.close()
            self._process.join()
        return done


def _send(work: Callable[[], T], sending: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # who is interrupted ends this one, too
    try:
        sending.send(work())
    except Exception:  # noqa: BLE001  # it is raised again where somebody can hear of it
        os._exit(1)
