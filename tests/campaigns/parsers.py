"""Fuzz our own parsers, guided by coverage. It needs `pip install atheris`, which has wheels for few platforms.

Each parser runs in a process of its own, with the checks in `tests/parsers/`. A finding is an exception other than the
parser's own error, a failed check, or an input that takes more than 5 s or 1 GB. A parser stops at its first finding.
`python -m tests.parsers NAME FILE` repeats that input; turn it into a test beside the parser's other tests.

The inputs that reached new code stay in `--corpus`, so that the next run continues from them.
"""

import importlib.util
import os
import re
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from tests.harness.runner import MissingError, Parser

PARSERS: Final = ("resp", "acl", "admin", "frames", "rdb", "jsonl", "simulator")
_ROOT: Final = Path(__file__).parents[2]
_LIMITS: Final = ("-timeout=5", "-rss_limit_mb=1024", "-max_len=16384", "-len_control=100")


def add_options(parser: Parser) -> None:
    parser.some_of("--parsers", PARSERS)
    parser.number("--minutes", 10.0, "the time for each parser", least=0.02)
    parser.number("--jobs", 2, "the number of parsers that run side by side")
    parser.path("--corpus", "the folder for inputs, findings and logs (default: runs/parsers)", "runs/parsers")


def _start(name: str, folder: Path, seconds: int) -> subprocess.Popen[bytes]:
    inputs = folder / name
    inputs.mkdir(parents=True, exist_ok=True)
    flags = *_LIMITS, f"-artifact_prefix={inputs}-", f"-max_total_time={seconds}", "-print_final_stats=1"
    with (folder / f"{name}.txt").open("wb") as log:
        command = sys.executable, "-m", "tests.parsers", name, inputs, *flags
        return subprocess.Popen(command, cwd=_ROOT, stdout=log, stderr=log)


def _finish(name: str, folder: Path, process: subprocess.Popen[bytes], began: float) -> Iterator[str]:
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    log = (folder / f"{name}.txt").read_text("utf-8", "replace")
    runs = int(found[1]) if (found := re.search(r"number_of_executed_units: (\d+)", log)) else 0
    edges = re.findall(r" cov: (\d+)", log) or [0]
    print(
        f"{name}: {runs:,} inputs, {edges[-1]} edges, {time.monotonic() - began:.0f} s, "
        f"{usage.ru_utime + usage.ru_stime:.0f} s of CPU",
        flush=True,
    )
    if process.returncode or not runs:
        yield f"{name} has a finding; see {folder / name}.txt"


def run(options: Namespace, directory: Path) -> Iterator[str]:
    if importlib.util.find_spec("atheris") is None:
        raise MissingError("the package atheris")
    for first in range(0, len(options.parsers), options.jobs):
        with ExitStack() as stack:
            began, processes = time.monotonic(), {}
            for name in options.parsers[first : first + options.jobs]:
                processes[name] = stack.enter_context(_start(name, options.corpus, round(options.minutes * 60)))
                stack.callback(processes[name].kill)
            for name, process in processes.items():
                yield from _finish(name, options.corpus, process, began)
