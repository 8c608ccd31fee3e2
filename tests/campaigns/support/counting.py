"""Client processes that each increment one key, and the check of their counts.

A client gets its key as the last argument, and `PORT` (the proxy's) or `NODES`, `USERNAME`, `PASSWORD`, `AUTHORITY`
and `TIMEOUT` as variables; an empty one leaves the library's default. It prints a line with each reply or error, until
its directory has a file `stop`. While there is a file `locate`, a client of `connect` also prints `at` and its node.
"""

import os
import shutil
import subprocess
import sys
import threading
import time
from bisect import bisect_right
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path
from typing import Final

from tests.harness.evidence import EVIDENCE
from tests.harness.nodes import ROOT
from tests.harness.programs import running

THROUGH_PROXY: Final = ("redis-py", "ioredis", "go-redis", "redis-rb", "glide")
CONCURRENT: Final = {"connect-threads": 16, "connect-tasks": 16}
"""The clients that send several increments at once, which share connections. They print the replies in order."""
DIRECT: Final = ("connect", "connect-asyncio", *CONCURRENT)

INSTALLATION: Final = {
    "ioredis": "install node, and run `npm install --prefix DIR ioredis` for --packages DIR",
    "go-redis": "install go, and go-redis 9 in GOPATH, as Debian's golang-github-redis-go-redis-dev does",
    "redis-rb": "install ruby, and run `gem install redis`",
    "glide": "run `python -m venv DIR/venv && DIR/venv/bin/pip install valkey-glide` for --packages DIR",
}
PYTHON_CLIENT: Final = Path(__file__).with_name("counter.py")


def go_build(source: Path, program: Path) -> list[str]:
    """Copy a Go file to the directory of `program`, and return the command that builds it there."""
    (package := program.parent / "src" / source.stem).mkdir(parents=True)
    shutil.copy(source, package)
    (package / "go.mod").write_text(f"module {source.stem}\n", "ascii")  # without it, an import cannot end in /v9
    variable = f"GOPATH={program.parent}:{os.environ.get('GOPATH', '/usr/share/gocode')}"
    return ["env", variable, "GO111MODULE=off", "CGO_ENABLED=0", "go", "build", "-o", str(program), source.stem]


def command_of(name: str, directory: Path, packages: Path) -> Sequence[str] | None:
    """Return the command that runs a client, after building it in `directory`; None if it is not installed."""
    command: Sequence[str]
    if name == "ioredis":
        variable = f"NODE_PATH={packages / 'node_modules'}"
        check = ["env", variable, "node", "-e", "require('ioredis')"]
        command = ("env", variable, "node", str(PYTHON_CLIENT.with_suffix(".cjs")))
    elif name == "redis-rb":
        check, command = ["ruby", "-e", "require 'redis'"], ("ruby", str(PYTHON_CLIENT.with_suffix(".rb")))
    elif name == "glide":
        python = str(packages / "venv/bin/python")
        check, command = (
            [python, "-c", "import glide"],
            (python, "-P", str(PYTHON_CLIENT.with_name("counter_glide.py"))),
        )
    elif name == "go-redis":
        command = (str(directory / "go-counter"),)
        check = go_build(PYTHON_CLIENT.with_suffix(".go"), directory / "go-counter")
    else:
        at_once = str(CONCURRENT.get(name, 1))
        return ("env", f"PYTHONPATH={ROOT}", sys.executable, "-P", str(PYTHON_CLIENT), name, at_once)
    is_installed = shutil.which(check[0]) and not subprocess.run(check, capture_output=True, check=False).returncode
    return command if is_installed else None


class Counter:
    """A running client, and what it has reported."""

    def __init__(self, name: str, key: str, process: subprocess.Popen[str], log: Path) -> None:
        self.name: Final = name
        self.key: Final = key
        self.times: Final[list[float]] = []
        """The time of each acknowledged increment."""
        self.errors: Final[list[str]] = []
        self.wrong: Final[list[str]] = []
        """The replies that show a lost or repeated increment. One that ended in an error may have executed."""
        self.node = ""
        self._unreported: Final[deque[str]] = deque()
        self._last = self._in_doubt = 0
        self._process: Final = process
        self._log: Final = log
        self._reader: Final = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in map(str.strip, self._process.stdout):
            if line.isdecimal():
                self._check(int(line), 1)
                now = time.monotonic()
                if self.times:
                    EVIDENCE.note_wait(f"INCR {self.key} of {self.name}, which returned {line}", now - self.times[-1])
                self.times.append(now)
            elif line.startswith("at "):
                self.node = line.removeprefix("at ")
            else:
                EVIDENCE.note(f"INCR {self.key} of {self.name} got {line}")
                self.errors.append(line)
                self._unreported.append(line)
                self._in_doubt += 1

    def _check(self, count: int, step: int) -> None:
        if not step <= count - self._last <= step + self._in_doubt:
            self.wrong.append(f"{count} followed {self._last} and {self._in_doubt} errors")
            self._unreported.append(self.wrong[-1])
        self._last, self._in_doubt = count, 0

    @property
    def is_running(self) -> bool:
        """True until the client's last line has been read."""
        return self._reader.is_alive()

    def has_counted(self, since: float, count: int = 5) -> bool:
        """Return True if `count` turns were acknowledged after `since`; raises RuntimeError after a crash."""
        count *= CONCURRENT.get(self.name, 1)
        if not self.is_running:
            raise RuntimeError(f"{self.name} has exited: {self._log.read_text('utf-8', 'replace')[-2000:]}")
        return len(self.times) >= count and self.times[-count] > since

    def longest_wait_s(self, since: float) -> float:
        """Return the longest time between two acknowledgements that ended after `since`."""
        times = self.times[max(0, bisect_right(self.times, since) - 1) :]
        return max(after - before for before, after in pairwise(times))

    def new_failures(self) -> Iterator[str]:
        """Yield the errors and wrong counts that have not been yielded before."""
        while self._unreported:
            yield f"{self.name}: {self._unreported.popleft()}"

    def check_total(self, stored: int) -> None:
        """Compare the final value of the key with the last reply."""
        self._check(stored, 0)


@contextmanager
def counter(name: str, command: Sequence[str], variables: Mapping[str, str], directory: Path) -> Iterator[Counter]:
    """Run a client in `directory`. Its key is specific to that directory, so that each run counts from 0."""
    key, log = f"count:{directory.name}:{name}", directory / f"{name}.log"
    with running(("env", *map("=".join, variables.items()), *command, key), log, directory) as process:
        yield Counter(name, key, process, log)
