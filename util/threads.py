"""Fail-stop for threads: a node does not keep running after one of its threads has died."""

import threading
from collections.abc import Callable


def stop_on_thread_failure(fail: Callable[[BaseException], object]) -> None:
    """Call `fail`, on the dying thread, with any exception that ends a thread of this process.

    The hook is global, so it covers the threads of libraries too. A thread that can recover catches its own errors.
    """

    def hook(failure: threading.ExceptHookArgs) -> None:
        fail(failure.exc_value or failure.exc_type())

    threading.excepthook = hook
