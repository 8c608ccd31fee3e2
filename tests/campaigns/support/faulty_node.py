"""`typed-raft start DIR` with a disk and a clock that a test can spoil while the node runs.

The file `DIR.sync` may hold the seconds by which each sync is delayed, and `DIR.clock` those by which the wall clock
is ahead. A timer of a replicated object fails for good at its first attempt, and certificates are reloaded every
second. A snapshot travels at one chunk per round trip, so that a delay on its link makes a catch-up last.
"""

import signal
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import protocol.timers
from protocol.net.cert_renewal import CertificateReloader
from server.process import SETTINGS
from storage.directory.transactions import Transactions
from storage.files.lock import Lock
from typed_raft.cli import start_options
from typed_raft.command import main

POLL_S = 0.05
faults = {".sync": 0.0, ".clock": 0.0}


def read_faults(directory: Path) -> None:
    while True:
        for suffix in faults:
            with suppress(OSError, ValueError):
                faults[suffix] = float(directory.with_suffix(suffix).read_text("ascii"))
        time.sleep(POLL_S)


def delayed(sync: Callable[..., None]) -> Callable[..., None]:
    def run(*arguments: object, **options: object) -> None:
        began = time.monotonic()
        while time.monotonic() - began < faults[".sync"]:
            time.sleep(POLL_S)
        sync(*arguments, **options)

    return run


if __name__ == "__main__":
    true_ns = time.time_ns
    time.time_ns = lambda: true_ns() + round(faults[".clock"] * 1e9)
    Transactions.commit, Lock.sync = delayed(Transactions.commit), delayed(Lock.sync)  # type: ignore[method-assign]  # the fault
    protocol.timers.ATTEMPTS_MAX = 1  # type: ignore[misc]  # ten attempts take minutes
    CertificateReloader.start.__defaults__ = (1.0,)
    vars(start_options)["SETTINGS"] = replace(SETTINGS, snapshot_window_bytes=0)
    signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGTERM, signal.SIGINT))  # only the main thread may get them
    threading.Thread(target=read_faults, args=(Path(sys.argv[2]),), daemon=True).start()
    sys.exit(main())
