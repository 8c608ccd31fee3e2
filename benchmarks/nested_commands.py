"""The CPU time of bulk commands that call a nested command for each dataclass row, and catch its failures.

One passes each of 3,000 rows, and 5 fail after a change. The other passes 8,000 keys, and 800 fail before a change.
Each runs on a local object in a new process. Ten times the rows and failures may take 15 times as long. With
`--against`, a command may take 1.2 times as long as in that checkout of another release.
"""

import statistics
import subprocess
import sys
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from tests.harness import fees
from tests.harness.runner import Parser, print_table

CASES: Final = {"rows": (3000, 600), "keys": (8000, 10)}
"""The number of rows, and of rows per failure, by what the nested command takes."""
GROWTH_MAX: Final = 15
RATIO_MAX: Final = 1.2

_ROOT: Final = Path(__file__).parents[1]
_PROGRAM: Final = """
import time
(bank := Bank.local()).create(0, {count}, {every})
began = time.process_time()
assert bank.charge_all(by_key={by_key}) == {count} // {every}
print(time.process_time() - began)
"""


def add_options(parser: Parser) -> None:
    """Add the number of rounds and the older release."""
    parser.number("--rounds", 3, "interleaved measurements, of which the median counts")
    parser.path("--against", "a checkout of another release")


def run(options: Namespace, _directory: Path) -> Iterator[str]:
    """Measure both commands."""
    rows = []
    for case in CASES:
        variants = [(_ROOT, 1), (_ROOT, 10), *([(options.against, 1)] if options.against else [])]
        rounds = [[_cpu_s(case, *each) for each in variants] for _ in range(options.rounds)]
        small_s, large_s, *old_s = map(statistics.median, zip(*rounds, strict=True))
        rows.append((case, f"{small_s:.2f}", f"{large_s / small_s:.1f}", f"{small_s / old_s[0]:.2f}" if old_s else "-"))
        if large_s > GROWTH_MAX * small_s:
            yield f"ten times the {case} take more than {GROWTH_MAX} times as long"
        if old_s and small_s > RATIO_MAX * old_s[0]:
            yield f"the command with {case} takes more than {RATIO_MAX} times as long as in {options.against}"
    print_table(("arguments", "CPU seconds", "factor for 10 times the rows", "relative to --against"), *rows)


def _cpu_s(case: str, checkout: Path, factor: int) -> float:
    if not (checkout / "typed_raft").is_dir():
        raise RuntimeError(f"{checkout} is not a checkout of typed-raft")
    count, every = CASES[case]
    program = _PROGRAM.format(count=factor * count, every=every, by_key=case == "keys")
    command = sys.executable, "-c", Path(fees.__file__).read_text("utf-8") + program
    return float(subprocess.check_output(command, cwd=checkout, timeout=300))
