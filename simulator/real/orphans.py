"""Termination of child processes when their parent dies, even by SIGKILL, which allows no cleanup.

Only Linux supports this (prctl(2), PR_SET_PDEATHSIG); elsewhere these functions do nothing.
"""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import signal
import sys
from collections.abc import Callable
from typing import Final

_SET_PARENT_DEATH_SIGNAL: Final = 1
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


def _die_with_parent() -> None:
    end_with_parent(signal.SIGKILL)


BEFORE_EXEC: Final[Callable[[], None] | None] = None if _libc is None else _die_with_parent
"""`preexec_fn` that makes a child die with its parent; None outside Linux, since spawning is faster without one."""
