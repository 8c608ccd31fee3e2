"""Failures of threads: a node stops when one has died, but keeps running when one cannot start."""

import threading
from collections.abc import Callable
from typing import Final

NO_THREAD: Final = "cannot start a thread (check 'ulimit -u' and the limit of tasks or pids)"


def stop_on_thread_failure(fail: Callable[[BaseException], object]) -> None:
    """Call `fail`, on the dying thread, with any exception that ends a thread of this process.

    The hook is global, so it covers the threads of libraries too. A thread that can recover catches its own errors.
    """

    def hook(failure: threading.ExceptHookArgs) -> None:
        fail(failure.exc_value or failure.exc_type())

    threading.excepthook = hook


def try_start(name: str, run: Callable[[], object]) -> threading.Thread | None:
    """Start a daemon thread and return it, or return None if the system refuses another thread."""
    thread = threading.Thread(target=run, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError:
        return None
    return thread
