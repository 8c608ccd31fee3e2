"""Processes that contend for one lock or election, the file that their tokens guard, and the checks of both."""

import os
import signal
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle, pairwise
from pathlib import Path
from typing import Final, NamedTuple

from tests.campaigns.support.contender import TTL_S
from tests.harness.nodes import ROOT
from typed_raft.launcher.process import GuardedGroup

FAULT_EVERY_S: Final = 8.0
FREEZE_S: Final = 2 * TTL_S


class Hold(NamedTuple):
    """A moment at which a holder had a valid lease. `holder` is unique to one acquisition."""

    at: float
    holder: str
    token: int


def shared_tokens(claims: Iterable[tuple[int, str]]) -> Iterator[str]:
    """Yield a violation for each token with more than one holder."""
    holders = Counter(token for token, _ in set(claims))
    return (f"token {token} had {count} holders" for token, count in holders.items() if count > 1)


def violations(holds: Sequence[Hold], writers: Sequence[str]) -> Iterator[str]:
    """Yield the violations in `holds`, and in the holders whose writes the file took. Their order is that of time."""
    ordered = sorted(holds)
    for before, after in pairwise(ordered):
        if after.holder != before.holder and after.token <= before.token:
            yield f"token {after.token} was held after token {before.token}"
    rank = {holder: number for number, holder in enumerate(dict.fromkeys(hold.holder for hold in ordered))}
    for earlier, later in pairwise(writers):
        if rank[later] < rank[earlier]:
            yield f"the file took a write from the former holder {later}"


class Contention:
    """`count` contenders. Their writes go to `path`, unless it has taken one with a greater token."""

    def __init__(self, addresses: Sequence[str], kind: str, count: int, path: Path) -> None:
        self.holds: Final[list[Hold]] = []
        self.counts: Final[Counter[str]] = Counter()
        self._command: Final = sys.executable, "-m", "tests.campaigns.support.contender", ",".join(addresses), kind
        self._count: Final = count
        self._path: Final = path
        self._processes: Final[dict[int, subprocess.Popen[bytes]]] = {}
        self._reading, self._writing = os.pipe()
        self._group: Final = GuardedGroup()
        """Ends the contenders with this process, even one that is frozen."""
        self._holder_pid = 0
        self._has_checked: Final = threading.Event()

    @property
    def acquisitions(self) -> int:
        """The number of acquisitions so far."""
        return len({hold.holder for hold in self.holds[:]})

    def violations(self) -> Iterator[str]:
        """Yield the violations of the finished run."""
        return violations(self.holds, self._path.read_text("utf-8").split())

    def guard_file(self) -> None:
        """Read the contenders' reports until all have ended, and accept or reject each write."""
        highest = 0
        with os.fdopen(self._reading) as reports, self._path.open("w", encoding="utf-8") as guarded:
            for verb, pid, holder, token, at in map(str.split, reports):
                if verb == "holds":
                    self.holds.append(Hold(float(at), holder, int(token)))
                    self._holder_pid = int(pid)
                    self._has_checked.set()
                elif int(token) >= highest:
                    highest = int(token)
                    print(holder, file=guarded)
                else:
                    self.counts["rejected"] += 1

    def run(self, stop: threading.Event) -> None:
        """Run the contenders until `stop`, and freeze or kill the holder at intervals."""
        faults = cycle(("frozen", "killed"))
        try:
            for _ in range(self._count):
                self._start()
            while not stop.wait(FAULT_EVERY_S):
                self._has_checked.clear()
                if self._has_checked.wait(FAULT_EVERY_S):
                    self._disturb_holder(next(faults), stop)
            if codes := [each.returncode for each in self._processes.values() if each.poll() is not None]:
                raise RuntimeError(f"Contenders have exited with the codes {codes}.")
        finally:
            for process in self._processes.values():
                process.kill()
                process.wait()
            self._group.close()
            os.close(self._writing)

    def _start(self) -> None:
        process = subprocess.Popen(self._command, cwd=ROOT, stdout=self._writing, process_group=self._group.id)
        self._processes[process.pid] = process

    def _disturb_holder(self, fault: str, stop: threading.Event) -> None:
        process = self._processes[self._holder_pid]
        self.counts[fault] += 1
        if fault == "frozen":
            process.send_signal(signal.SIGSTOP)
            stop.wait(FREEZE_S)
            process.send_signal(signal.SIGCONT)
        else:
            process.kill()
            self._processes.pop(process.pid).wait()
            self._start()
