"""Client processes that run the code examples of `examples/without-proxy.md`, and the check of their increments."""

import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Final

from tests.harness.nodes import ROOT
from tests.harness.programs import running

REDIS_PY: Final = ("redis-py-sentinel", "redis-py-cluster", "asyncio-sentinel", "asyncio-cluster")
NODE_JS: Final = ("ioredis-sentinel", "ioredis-cluster", "node-redis-sentinel", "node-redis-cluster")
COUNTING: Final = (*REDIS_PY, *NODE_JS, "subscriber", "django", "haproxy")

_PARTS: Final = {"subscriber": ("redis-py-sentinel",), "django": ("redis-py-sentinel", "django")}
"""The names of the code examples that make up a client, where that is not just the one with the client's name."""


def snippets() -> dict[str, str]:
    """Return the examples for Sentinel and Cluster mode, by the name in the `<!-- snippet: NAME -->` before each."""
    text = (ROOT / "examples" / "without-proxy.md").read_text("utf-8")
    return dict(re.findall(r"^<!-- snippet: (\S+) -->\n```\w+\n(.*?)^```", text, re.DOTALL | re.MULTILINE))


def source_of(name: str) -> str:
    """Return the source code, from the manual, that creates the Redis client `name`."""
    found = snippets()
    if name in NODE_JS:
        return f"{found['js']}{found[name]}export {{ store }};\n"
    parts = ("python", *_PARTS.get(name, (name,)))
    return "".join(found[part] for part in parts)


@dataclass(slots=True)
class Round:
    """The reports of one client in one round. Each increment has its own field, so a repetition always shows."""

    key: str
    acknowledged: dict[str, tuple[float, str]] = field(default_factory=dict)
    """The time and the reply of each acknowledged increment, by hash field."""
    errors: list[str] = field(default_factory=list)
    is_ready: bool = False
    is_done: bool = False

    def count_since(self, at: float) -> int:
        """Return the number of increments that were acknowledged after `at`."""
        return sum(time > at for time, _ in tuple(self.acknowledged.values()))

    def longest_gap_s(self, since: float, until: float) -> float:
        """Return the longest time without an acknowledgement between `since` and `until`."""
        times = [since, *(time for time, _ in self.acknowledged.values() if since < time < until), until]
        return max(after - before for before, after in pairwise(times))

    def faults(self, stored: Mapping[str, str]) -> Iterator[str]:
        """Yield each lost or doubled increment, given the content of the hash."""
        yield from (f"increment {name} was lost" for name in self.acknowledged if name not in stored)
        yield from (f"increment {name} was executed {count} times" for name, count in stored.items() if count != "1")
        yield from (f"increment {name} replied {each[1]}" for name, each in self.acknowledged.items() if each[1] != "1")


class CountingClient:
    """A running `failover_client.py` or `failover_client.mjs`."""

    def __init__(self, name: str, process: subprocess.Popen[str], log: Path) -> None:
        self.name: Final = name
        self.round = Round("")
        self._process: Final = process
        self._log: Final = log
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            match line.rstrip().split(" ", 2):
                case ["ok", name, reply]:
                    self.round.acknowledged[name] = time.monotonic(), reply
                case ["error", _, text]:
                    self.round.errors.append(text)
                case ["ready"]:
                    self.round.is_ready = True
                case ["done"]:
                    self.round.is_done = True
                case _:
                    self.round.errors.append(line)

    def begin(self, key: str, host: str) -> None:
        """Make the client connect anew to the node on `host`, and count in the hash `key`."""
        self.round = Round(key)
        self._write(f"{key} {host}")

    def end(self) -> None:
        """Make the client stop counting."""
        self._write("")

    def _write(self, line: str) -> None:
        assert self._process.stdin is not None
        if self._process.poll() is None:
            print(line, file=self._process.stdin, flush=True)

    @property
    def last_errors(self) -> str:
        """The client's last error and the end of its stderr."""
        return " ".join((*self.round.errors[-1:], self._log.read_text("utf-8", "replace")[-600:]))


@contextmanager
def counting(name: str, directory: Path, packages: Path) -> Iterator[CountingClient]:
    """Run a client. `directory` has the password and CA certificate."""
    suffix = ".mjs" if name in NODE_JS else ".py"
    snippet, log = directory / f"{name}-snippet{suffix}", directory / f"{name}.log"
    snippet.write_text(source_of(name), "utf-8")
    python = packages / "venv/bin/python" if name == "django" else sys.executable
    program = ("node",) if name in NODE_JS else (python, "-P")
    driver = Path(__file__).with_name(f"failover_client{suffix}")
    with running((*program, driver, name, snippet), log, directory) as process:
        yield CountingClient(name, process, log)
