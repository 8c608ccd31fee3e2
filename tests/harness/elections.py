"""The check "no election without a fault" for real processes, which the cluster launcher applies.

A machine that keeps a node from running is a fault too, although nobody injected it. So stalls are measured while the
check is on, and an election counts as a defect only if there was none.
"""

import sys
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from threading import Event, Thread
from typing import Final

from simulator.real.processes import waited_s

SAMPLE_S: Final = 0.25
STALL_S: Final = 0.25
"""Minimum stall in seconds, within two sampling intervals, for an election to be blamed on the machine rather than on a
defect. It is half of a node's minimum election timeout.
"""


class UnexpectedElectionError(AssertionError):
    """A cluster held an election although no fault was injected and the machine did not stall."""


class Stalls:
    """Measures the longest stall of the processes that `pids` returns, on a thread, until `stop`.

    A stall is time in which a process waits for a processor or for the disk, or in which the whole machine is paused.
    Without /proc, only pauses of the whole machine are measured.
    """

    def __init__(self, pids: Callable[[], Iterable[int]]) -> None:
        self._pids: Final = pids
        self._longest_s = 0.0
        self._waited: Final[dict[int, deque[float]]] = {}
        self._blocked: frozenset[str] = frozenset()
        self._is_over: Final = Event()
        self._sample()
        self._thread: Final = Thread(target=self._run, name="stalls", daemon=True)
        self._thread.start()

    def stop(self) -> float:
        """Stop measuring, and return the longest stall in seconds."""
        self._is_over.set()
        self._thread.join()
        return self._longest_s

    def _run(self) -> None:
        before, is_over = time.monotonic(), False
        while not is_over:
            is_over = self._is_over.wait(SAMPLE_S)
            self._sample()
            now = time.monotonic()
            self._longest_s, before = max(self._longest_s, now - before - SAMPLE_S), now

    def _sample(self) -> None:
        pids = tuple(self._pids())
        for pid in pids:
            samples = self._waited.setdefault(pid, deque(maxlen=3))
            samples.append(waited_s(pid) or 0.0)
            self._longest_s = max(self._longest_s, samples[-1] - samples[0])
        before, self._blocked = self._blocked, frozenset(state for pid in pids for state in _blocked_threads(pid))
        if before & self._blocked:
            self._longest_s = max(self._longest_s, SAMPLE_S)


def _blocked_threads(pid: int) -> list[str]:
    """Return the id and scheduler counters of each thread of `pid` that is waiting for the disk.

    If a thread's counters are equal in two samples, it has not run in between.
    """
    found = []
    with suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            if (thread / "stat").read_text().rpartition(") ")[2].startswith("D"):
                found.append(f"{thread.name} {(thread / 'schedstat').read_text()}")  # noqa: PERF401  # kept on an error
    return found


class ElectionCheck:
    """Detects unexpected elections: `verify` raises if the term grew between `begin` and `end` and no process stalled.

    `term` returns the current term, or None if it cannot be read; then the check is skipped. `measure` starts measuring
    stalls, and returns the function that stops it.
    """

    def __init__(self, term: Callable[[], int | None], measure: Callable[[], Callable[[], float]]) -> None:
        self._term: Final = term
        self._measure: Final = measure
        self._running: tuple[int, Callable[[], float]] | None = None
        self._failure = ""

    def begin(self) -> None:
        """Start checking: the cluster has a leader, and no fault is in effect."""
        self.end()
        if (term := self._term()) is not None:
            self._running = term, self._measure()

    def end(self) -> None:
        """Stop checking, because a fault or a leadership transfer follows, or the cluster is shut down."""
        running, self._running = self._running, None
        if running is None:
            return
        first, stop = running
        try:
            last = self._term()
        finally:
            stall_s = stop()
        if last is None or last <= first:
            return
        grown = f"The term went from {first} to {last} without an injected fault"
        if stall_s >= STALL_S:
            print(f"{grown}, but the machine stalled for {stall_s:.2f} s.", file=sys.stderr)
        else:
            hint = "Call `elections.end()` before a fault or a leadership transfer that is intended."
            self._failure = f"{grown}, and the longest stall was {stall_s:.2f} s. {hint}"

    def verify(self) -> None:
        """Stop checking; raises UnexpectedElectionError if there was an election that no stall explains."""
        self.end()
        failure, self._failure = self._failure, ""
        if failure:
            raise UnexpectedElectionError(failure)
