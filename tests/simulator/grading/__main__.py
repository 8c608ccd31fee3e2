"""Count verdicts with real processes: `python -m tests.simulator.grading [--runs 10] [--jobs 6] [GROUP ...]`.

A planted bug runs the test of its own rule, which must fail. A correct replica runs all tests, which must pass.
"""

import argparse
import os
import signal
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from simulator.console.arguments import DEFAULT_PROGRAM
from simulator.console.job import Job
from simulator.grading.job import play
from simulator.grading.rules import RULES
from simulator.grading.run import CONFIG
from simulator.real.orphans import work_for_parent
from tests.simulator.grading import textbook, thesis

DESIGNS = {"textbook": textbook, "thesis": thesis}
NODES = {
    "node": (),
    "node-plain": ("RAFT_THRIFTY=0", "RAFT_LEASE_READS=0"),
    "node-thrifty": ("RAFT_LEASE_READS=0",),
    "node-leases": ("RAFT_THRIFTY=0",),
}
GROUPS = ("bugs", *DESIGNS, *NODES)


def fixture(design, *switches):
    return (sys.executable, "-S", "-m", design.__name__, *(f"--{each}" for each in switches))


def cases(group):
    """Yield the name, command, rules and expected verdict of each case."""
    if group == "bugs":
        for name, design in DESIGNS.items():
            yield from ((f"{name} --{bug}", fixture(design, bug), [bug], "failed") for bug in design.BUGS)
    elif group in DESIGNS:
        yield group, fixture(DESIGNS[group]), list(RULES), "passed"
    else:
        yield group, ("env", *NODES[group], sys.executable, str(DEFAULT_PROGRAM)), list(RULES), "passed"


def outcome(command, rule, seed):
    with tempfile.TemporaryDirectory() as directory:
        job = Job(scenario=rule, config=CONFIG, seed=seed, command=command, program="")
        return play(job, Path(directory)).outcome


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups", nargs="*", default=GROUPS, help=", ".join(GROUPS))
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--jobs", type=int, default=6)
    asked = parser.parse_args()
    chosen = [case for group in asked.groups for case in cases(group)]
    good = Counter({name: 0 for name, *_ in chosen})
    with ProcessPoolExecutor(asked.jobs, initializer=work_for_parent, initargs=[signal.SIGKILL]) as pool:
        runs = [
            (name, seed, expected, {rule: pool.submit(outcome, command, rule, seed) for rule in rules})
            for seed in range(asked.runs)
            for name, command, rules, expected in chosen
        ]
        for name, seed, expected, futures in runs:
            found = {rule: each.result() for rule, each in futures.items()}
            odd = [f"{rule} {each.verdict}: {each.reason}" for rule, each in found.items() if each.verdict != expected]
            good[name] += not odd
            print(f"{name}, seed {seed}, load {os.getloadavg()[0]:.0f}: {'; '.join(odd) or expected}", flush=True)
    print(*(f"{name:32} as expected in {count} of {asked.runs} runs" for name, count in good.items()), sep="\n")
    return int(good.total() < len(runs))


if __name__ == "__main__":
    sys.exit(main())
