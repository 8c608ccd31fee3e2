"""SIGTERM and SIGHUP for all commands: they clean up as after Ctrl-C, and also end a process that is PID 1."""

import os
import queue
import signal
import sys
import threading
from collections.abc import Callable, Collection
from typing import Final

TERMINATING: Final = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))
"""Signals that ask a process to end, besides SIGINT. Windows has no SIGHUP."""


def run_interruptibly(do: Callable[[], int]) -> int:
    """Return the exit code of `do`, in which SIGTERM and SIGHUP raise KeyboardInterrupt, unless they are ignored.

    After such a signal, the process ends by it once `do` has returned. PID 1 cannot, and gets 128 plus its number.
    """
    if threading.current_thread() is not threading.main_thread():
        return do()
    process, received = os.getpid(), []

    def interrupt(number: int, _frame: object) -> None:
        if os.getpid() != process:  # a forked child has nothing to clean up
            os._exit(128 + number)
        received.append(number)
        raise KeyboardInterrupt

    handled = [number for number in TERMINATING if signal.getsignal(number) == signal.SIG_DFL]
    for number in handled:
        signal.signal(number, interrupt)
    try:
        code = do()
    except KeyboardInterrupt:
        code = 128 + signal.SIGINT
    finally:
        for number in handled:
            signal.signal(number, signal.SIG_DFL)
    if not received:
        return code
    signal.raise_signal(received[0])
    return 128 + received[0]


def wait_for_signal(blocked: Collection[int]) -> signal.Signals:
    """Wait for one of the signals, which all threads have blocked.

    Unlike `sigwait`, this lets the program's handlers of other signals run, such as pykka's thread dump.
    Polling with `sigtimedwait` would not do: it reports a spurious signal after SIGSTOP and SIGCONT.
    """
    if sys.platform != "darwin" and hasattr(signal, "sigwaitinfo"):
        return signal.Signals(signal.sigwaitinfo(blocked).si_signo)
    received = queue.SimpleQueue[int]()
    threading.Thread(target=lambda: received.put(signal.sigwait(blocked)), name="signals", daemon=True).start()
    return signal.Signals(received.get())
