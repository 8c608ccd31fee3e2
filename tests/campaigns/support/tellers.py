"""Client processes that transfer money and pop jobs, and the checks of what they report.

A client gets its name as the last argument, and the proxy's `PORT` and its own `TIMEOUT` in seconds as variables. All
its other settings are the library's defaults. It runs two loops, until its directory has a file `stop`:

    transfer   WATCH `ledger`, read its length and the accounts `ann` and `bob`, and pause. Then, in a transaction,
               set both accounts, and append `LENGTH NAME NUMBER` to the ledger
    pop        BLPOP `jobs:NAME`

For each step it prints `LOOP NUMBER OUTCOME`. An outcome is `done`, `done JOB`, `conflict`, `empty` or `error TEXT`.
"""

import re
import shutil
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from tests.campaigns.support.counting import INSTALLATION, go_build
from tests.harness.runner import MissingError, require

_NPM_PACKAGES: Final = {"ioredis-5": "ioredis5", "ioredis-6": "ioredis6", "node-redis": "redis"}
CLIENTS: Final = ("redis-py", *_NPM_PACKAGES, "go-redis")
_SOURCE: Final = Path(__file__).with_name("teller.py")
_NOT_EXECUTED: Final = re.compile(r"loading|unavailable|execabort|connection refused|waiting to be sent", re.IGNORECASE)


def command_of(name: str, directory: Path, packages: Path) -> Sequence[str]:
    """Return the command that runs a client, after building it in `directory`. Raises MissingError."""
    if package := _NPM_PACKAGES.get(name):
        require("node")
        if not (packages / "node_modules" / package).exists():
            raise MissingError(f"the npm package {package} in --packages")
        return "env", f"NODE_PATH={packages / 'node_modules'}", "node", str(_SOURCE.with_suffix(".cjs")), package
    if name == "go-redis":
        build = go_build(_SOURCE.with_suffix(".go"), program := directory / "go-teller")
        if not shutil.which("go") or subprocess.run(build, check=False).returncode:
            raise MissingError(f"go-redis: {INSTALLATION[name]}")
        return (str(program),)
    return sys.executable, "-P", str(_SOURCE)


def may_have_executed(outcome: str) -> bool:
    """Return True for an error that does not promise that nothing was executed."""
    return outcome.startswith("error") and ("UNKNOWN" in outcome or not _NOT_EXECUTED.search(outcome))


class Teller:
    """A running client, and the outcomes of its steps by loop."""

    def __init__(self, name: str, process: subprocess.Popen[str]) -> None:
        self.name: Final = name
        self.process: Final = process
        self.outcomes: Final[dict[str, list[str]]] = {"version": [], "transfer": [], "pop": []}
        self.reader: Final = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            loop, number, outcome = line.strip().split(" ", 2)
            assert int(number) == len(self.outcomes[loop])
            self.outcomes[loop].append(outcome)

    def count(self, loop: str, outcome: str = "done") -> int:
        """Return the number of steps with this outcome."""
        return sum(each.startswith(outcome) for each in self.outcomes[loop])


def check_transfers(ledger: Sequence[str], outcomes: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield each difference between the ledger and what the clients have reported, by their names."""
    executed = Counter[tuple[str, int]]()
    for index, (length, name, number) in enumerate(map(str.split, ledger)):
        executed[name, int(number)] += 1
        if int(length) != index:
            yield f"{name}: transfer {number} ran without its WATCH: it saw {length} entries, and there were {index}"
    for name, reported in outcomes.items():
        for step, outcome in enumerate(reported):
            allowed = (0, 1) if may_have_executed(outcome) else (int(outcome == "done"),)
            if executed[name, step] not in allowed:
                yield f"{name}: transfer {step} ran {executed[name, step]} times, and its outcome was {outcome!r}"


def check_jobs(name: str, pushed: int, left: Sequence[int], outcomes: Sequence[str], logged: int = 0) -> Iterator[str]:
    """Yield a failure unless each of the jobs from 1 to `pushed` was done once, is `left`, or was reported as lost.

    A client takes its jobs in order. So a lost job needs an `UNKNOWN` of its own, after the job before it and before
    the job after it, or one of the losses that a proxy has `logged` for this list. No other error excuses a loss.
    """
    done = {step: int(each.split()[1]) for step, each in enumerate(outcomes) if each.startswith("done")}
    seen = Counter([*left, *done.values()])
    if repeated := [job for job, times in seen.items() if times > 1]:
        yield f"{name}: the jobs {repeated} exist twice"
    unknown, unreported = [step for step, each in enumerate(outcomes) if "UNKNOWN" in each], []
    for job in (each for each in range(1, pushed + 1) if each not in seen):
        after = max((step for step, each in done.items() if each < job), default=-1)
        before = min((step for step, each in done.items() if each > job), default=len(outcomes))
        if steps := [step for step in unknown if after < step < before]:
            unknown.remove(steps[0])
            print(f"{name}: job {job} was lost by pop {steps[0]}: {outcomes[steps[0]]}")
        else:
            unreported.append(job)
    if len(unreported) > logged:
        yield f"{name}: the jobs {unreported} are lost without an UNKNOWN, and the proxies have logged {logged} losses"
