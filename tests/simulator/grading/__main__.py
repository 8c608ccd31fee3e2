"""Count verdicts with real processes: `python -m tests.simulator.grading [--runs 10] [--jobs 6] [GROUP ...]`.

A planted bug or a mistake runs the test of its own rule, which must fail. A correct replica runs all tests, which must
pass. A group that is not listed is the command of a correct replica.
"""

import argparse
import os
import signal
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from simulator.cli.arguments import DEFAULT_PROGRAM
from simulator.grading.job import GradingJob, play
from simulator.grading.rules import RULES
from simulator.grading.run import CONFIG
from simulator.real.orphans import work_for_parent
from simulator.real.programs import command_of
from tests.simulator.grading import figure_2, maelstrom, mutants, textbook, thesis
from tests.simulator.grading.virtual import names_rule

DESIGNS = {"textbook": textbook, "thesis": thesis}
NODES = {
    "node": (),
    "node-plain": ("RAFT_THRIFTY=0", "RAFT_LEASE_READS=0"),
    "node-thrifty": ("RAFT_LEASE_READS=0",),
    "node-leases": ("RAFT_THRIFTY=0",),
}
GROUPS = ("bugs", "mistakes", "figure-2", "maelstrom", *DESIGNS, *NODES)
RESTARTS = "--durable"
MISTAKES = mutants.MISTAKES | {
    name: each for name, each in mutants.OTHER_MISTAKES.items() if RULES[each[0]].milestone == "liveness"
}


def fixture(design, *switches):
    return (sys.executable, "-S", "-m", design.__name__, *(f"--{each}" for each in switches))


def rules_with(*options):
    return [name for name, rule in RULES.items() if rule.needs in {"", *options}]


def cases(group):
    """Yield the name, command, rules and expected verdict of each case."""
    if group == "bugs":
        for name, design in DESIGNS.items():
            yield from ((f"{name} --{bug}", fixture(design, bug), [bug], "failed") for bug in design.BUGS)
    elif group == "mistakes" or group in MISTAKES:
        for name, (rule, *_) in MISTAKES.items():
            if group in {"mistakes", name}:
                yield name, fixture(mutants, f"mistake={name}", "empty-heartbeats"), [rule], "failed"
    elif group == "figure-2":
        yield group, fixture(figure_2), rules_with(RESTARTS), "passed"
    elif group == "maelstrom":
        yield group, fixture(maelstrom), rules_with(RESTARTS, "--protocol maelstrom"), "passed"
    elif group in DESIGNS:
        yield group, fixture(DESIGNS[group]), rules_with(), "passed"
    elif group in NODES:
        yield group, ("env", *NODES[group], sys.executable, str(DEFAULT_PROGRAM)), rules_with(RESTARTS), "passed"
    else:
        yield group, command_of(group), rules_with(), "passed"


def outcome(command, rule, seed):
    """Return the outcome of a test, and its seconds."""
    job = GradingJob(
        scenario=rule,
        config=CONFIG,
        seed=seed,
        command=command,
        program="",
        protocol="maelstrom" if maelstrom.__name__ in command else "simulator",
        is_durable=RULES[rule].needs == RESTARTS,
    )
    with tempfile.TemporaryDirectory() as directory:
        run = play(job, Path(directory))
        return run.outcome, run.now


def surprise(rule, found, expected):
    """Describe an outcome with another verdict, or a failure with a hint that is not its rule's; else return ''."""
    if found.verdict != expected:
        return f"{rule} {found.verdict}: {found.reason}"
    return f"{rule} advises: {found.advice}" if expected == "failed" and not names_rule(found.advice, rule) else ""


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups", nargs="*", default=GROUPS, help=", ".join(GROUPS))
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--jobs", type=int, default=6)
    asked = parser.parse_args()
    chosen = [case for group in asked.groups for case in cases(group)]
    good = Counter({name: 0 for name, *_ in chosen})
    with ProcessPoolExecutor(asked.jobs, initializer=work_for_parent, initargs=[signal.SIGKILL]) as pool:
        runs = [
            (name, seed, expected, {rule: pool.submit(outcome, command, rule, seed) for rule in rules})
            for seed in range(asked.seed, asked.seed + asked.runs)
            for name, command, rules, expected in chosen
        ]
        for name, seed, expected, futures in runs:
            found = {rule: each.result() for rule, each in futures.items()}
            odd = [text for rule, (each, _) in found.items() if (text := surprise(rule, each, expected))]
            took = f"{sum(seconds for _, seconds in found.values()):.0f} s of tests"
            good[name] += not odd
            print(
                f"{name}, seed {seed}, {took}, load {os.getloadavg()[0]:.0f}: {'; '.join(odd) or expected}", flush=True
            )
    print(*(f"{name:32} as expected in {count} of {asked.runs} runs" for name, count in good.items()), sep="\n")
    return int(good.total() < len(runs))


if __name__ == "__main__":
    sys.exit(main())
