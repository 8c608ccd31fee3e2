"""Run the replicated objects of two releases side by side on generated types, and fail if they differ.

Each seed gives a class in several versions, and a history of calls. The history runs with the old release alone, with
the new one, with upgrades and rollbacks between its steps, and with a caller of one release and a leader of the other.
Results, refusals, digests, timers and stored bytes must be the same, unless `listed.py` names the difference with its
line of the changelog. The part `cpu` fails if a call takes over 1.2 times as long. No node runs.
"""

import argparse
import logging
import sys
import tempfile
from collections import defaultdict
from itertools import takewhile
from operator import eq
from pathlib import Path

from tests.installed.environment import ROOT
from tests.installed.releases import PREVIOUS, extract_source
from tests.side_by_side import cpu
from tests.side_by_side.histories import differences
from tests.side_by_side.listed import LISTED
from tests.side_by_side.parts import PARTS
from tests.side_by_side.releases import Release


def _shown(old, new):
    """Return two values as text, from shortly before their first difference."""
    old, new = repr(old), repr(new)
    start = max(0, sum(1 for _ in takewhile(bool, map(eq, old, new))) - 80)
    return f"    old: {old[start : start + 400]}\n    new: {new[start : start + 400]}"


def _compare(part, seeds, old, new):
    """Print the differences of one part, by kind. Return the number of kinds that are not listed."""
    listed, unlisted, count = defaultdict(set), defaultdict(dict), 0
    for seed in seeds:
        if (history := PARTS[part](seed)) is None:
            continue
        count += 1
        if len(seeds) == 1:
            print(history.text)
        for each in differences(history, old, new):
            if line := next((line for line, explains in LISTED.items() if explains(part, each)), None):
                listed[line].add(seed)
            else:
                unlisted[each.aspect].setdefault(seed, each)
    print(f"{part}: {count} histories")
    for line, found in listed.items():
        print(f"  listed, in {len(found)}: {line}")
    for aspect, found in unlisted.items():
        print(f"  FAILED: {aspect}, in {len(found)}, with the seeds {list(found)[:10]}")
        first = next(iter(found.values()))
        print(f"    {first.run}: {first.step}; {', '.join(sorted(first.traits))}\n{_shown(first.old, first.new)}")
    return len(unlisted)


def _compare_cpu(old, new):
    slower = 0
    for name, before_s, now_s in cpu.measure(old, new):
        slower += (is_slower := now_s > cpu.RATIO_MAX * before_s)
        times = f"{1000 * before_s:7.2f} ms {1000 * now_s:7.2f} ms {now_s / before_s:5.2f}"
        print(f"cpu, {name:38}{times}{'  FAILED: slower' * is_slower}")
    return slower


def main():
    parts = "\n".join(f"  {name:13}{each.__doc__}" for name, each in PARTS.items())
    parser = argparse.ArgumentParser(
        "python -m tests.side_by_side",
        description=f"{__doc__}\n{parts}\n  {'cpu':13}The CPU time of common reads, writes and calls.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help="the parts to run (default: all)")
    parser.add_argument("--old", default=PREVIOUS, help="a commit or a checkout (default: the previous release)")
    parser.add_argument("--new", default=str(ROOT), help="a commit or a checkout (default: this one)")
    parser.add_argument("--seeds", type=int, default=200, help="the number of seeds of each part (default: 200)")
    parser.add_argument("--first", type=int, default=0, help="the first seed; with --seeds 1, its types are printed")
    options = parser.parse_args()
    if unknown := set(options.parts) - {*PARTS, "cpu"}:
        parser.error(f"there is no part {min(unknown)!r}: choose from {', '.join(PARTS)} and cpu")
    logging.getLogger("typed_raft.objects").disabled = True
    sys.stdout.reconfigure(line_buffering=True)
    with tempfile.TemporaryDirectory() as scratch:

        def release(given, folder):
            if Path(given, "typed_raft").is_dir():
                return Release(given)
            if not extract_source(given, folder):
                parser.error(f"{given} is neither a checkout nor a commit in the git history")
            return Release(folder)

        old, new = release(options.old, Path(scratch, "old")), release(options.new, Path(scratch, "new"))
        seeds = range(options.first, options.first + options.seeds)
        failures = sum(
            _compare_cpu(old, new) if part == "cpu" else _compare(part, seeds, old, new)
            for part in options.parts or (*PARTS, "cpu")
        )
    print(f"Kinds of differences that are not listed: {failures}." if failures else "Passed.")
    return int(bool(failures))


if __name__ == "__main__":
    sys.exit(main())
