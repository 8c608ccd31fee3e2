"""Termination of processes whose parent has died, even by SIGKILL, which allows no cleanup.

Only Linux supports this (prctl(2), PR_SET_PDEATHSIG and PR_SET_CHILD_SUBREAPER); elsewhere these functions do nothing.
"""

import contextlib
import ctypes
import multiprocessing
import os
import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

_SET_PARENT_DEATH_SIGNAL: Final = 1
_SET_CHILD_SUBREAPER: Final = 36
_libc: Final = ctypes.CDLL(None) if sys.platform == "linux" else None


def end_with_parent(number: signal.Signals) -> None:
    """Ask the kernel to send this process signal `number` when its parent thread exits; a no-op outside Linux."""
    if _libc is not None:
        _libc.prctl(_SET_PARENT_DEATH_SIGNAL, int(number))


def work_for_parent(number: signal.Signals) -> None:
    """Call `end_with_parent` in a `multiprocessing` worker, and raise the signal if the parent died during startup."""
    end_with_parent(number)
    parent = multiprocessing.parent_process()
    if _libc is not None and parent is not None and os.getppid() != parent.pid:
        signal.raise_signal(number)


@contextlib.contextmanager
def adopting_orphans() -> Iterator[None]:
    """Adopt the descendants whose parent exits, such as a replica's daemons, and kill them at the end.

    Children that existed before, or that are in this process's own group, are left alone.
    """
    if _libc is None:
        yield
        return
    before = _detached_children()
    _libc.prctl(_SET_CHILD_SUBREAPER, 1)
    try:
        yield
    finally:
        while orphans := _detached_children() - before:  # killing one passes its own children on to this process
            for each in orphans:
                os.kill(each, signal.SIGKILL)
            for each in orphans:
                os.waitpid(each, 0)
        _libc.prctl(_SET_CHILD_SUBREAPER, 0)


def _detached_children() -> set[int]:
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, ValueError):
            _, parent, group, *_ = (process / "stat").read_bytes().rpartition(b")")[2].split()
            if int(parent) == os.getpid() and int(group) != os.getpgrp():
                found.add(int(process.name))
    return found


def _die_with_parent() -> None:
    end_with_parent(signal.SIGKILL)


BEFORE_EXEC: Final[Callable[[], None] | None] = None if _libc is None else _die_with_parent
"""`preexec_fn` that makes a child die with its parent; None outside Linux, since spawning is faster without one."""
