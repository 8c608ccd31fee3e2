"""Main function of `typed-raft grade`: parses the arguments, tests the rules in parallel, and writes the reports."""

from __future__ import annotations

import argparse
import difflib
import os
import shlex
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from simulator.cli.arguments import DEFAULT_PROGRAM, bounded_int, first_seed
from simulator.cli.batch import call_in_parallel
from simulator.cli.program import TOO_BUSY, exit_code_of_runs
from simulator.grading.display import LiveProgress, Progress
from simulator.grading.job import DEFAULT_PROTOCOL, PROTOCOLS, GradingJob, grade_rule
from simulator.grading.report import Report, Result, as_json, as_junit, as_plain_text, rule_line
from simulator.grading.rules import FIRST_RULE, RULES, Rule
from simulator.grading.run import CONFIG
from simulator.real.programs import command_of
from simulator.report.output_paths import check_directory, check_file, text_beside, write_file
from simulator.scenarios.loading import ConfigError
from util.arguments import ArgumentParser
from util.installation import document
from util.program_name import command

_JOBS_PER_CPU: Final = 3
"""Default number of tests per CPU; above one because a test mostly waits for timeouts."""
_DEFAULT_JOBS_MAX: Final = 9
"""Upper limit of the default, because a container may see many more CPUs than its quota lets it use."""
_JOBS_MAX: Final = 64
_REPEAT_MAX: Final = 1_000
_SEEDS: Final = 2**63
_EPILOG: Final = f"""\
Exit code: 0 if every rule passed, 1 if a rule failed, 2 for bad input, 3 if none failed but a test did not reach its
situation, 129 after SIGHUP, 130 after Ctrl-C, 141 if the output pipe was closed, 143 after SIGTERM.

{document("grading.md")} explains the tests and the reports."""


def main(arguments: list[str]) -> int:
    """Grade the replica that `arguments` name, and return the exit code."""
    return exit_code_of_runs(lambda: _do(_parser().parse_args(arguments)))


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog=f"{command()} grade",
        description="Test a replica, in any language, against the rules of Raft: one directed test per rule.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("rules", nargs="*", metavar="RULE", help="test only these rules (default: all; see --list)")
    add("--replica", metavar="PROGRAM", help="replica command, such as 'java -cp build Raft' (default: node.py)")
    add(
        "--protocol",
        choices=PROTOCOLS,
        default=DEFAULT_PROTOCOL,
        help="the simulator protocol over UDP (default), or Maelstrom's lin-kv on stdin and stdout",
    )
    add("--durable", action="store_true", help="give each replica a directory in RAFT_DATA, and also test restarts")
    add(
        "--repeat",
        type=bounded_int(1, _REPEAT_MAX),
        default=1,
        metavar="N",
        help="run each test N times, with consecutive seeds; one failed run fails the rule (default: 1)",
    )
    add("--seed", type=bounded_int(0, _SEEDS - 1), metavar="N", help="seed of the tests' choices (default: random)")
    add(
        "--jobs",
        type=bounded_int(1, _JOBS_MAX),
        default=min(_JOBS_PER_CPU * _usable_cpus(), _DEFAULT_JOBS_MAX),
        metavar="N",
        help=f"tests at a time, of five replicas each (default: {_JOBS_PER_CPU} per CPU, at most {_DEFAULT_JOBS_MAX})",
    )
    add("--json", type=Path, metavar="OUT", help="write the report as JSON; - is standard output")
    add("--junit", type=Path, metavar="OUT", help="write the report as JUnit XML; - is standard output")
    add("--trails", type=Path, metavar="DIR", help="keep every test's trails here (default: only if it does not pass)")
    add("--list", action="store_true", help="list the rules and exit")
    add("--plain", action="store_true", help="print plain lines instead of the live display")
    return parser


def _usable_cpus() -> int:
    return len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1


def _do(asked: argparse.Namespace) -> int:
    rules = _named(asked.rules)
    if asked.list:
        print("\n".join(rule_line(rule) + f"; needs {rule.needs}" * bool(rule.needs) for rule in rules))
        return 0
    rules = _applicable(rules, asked)
    if asked.protocol != DEFAULT_PROTOCOL and asked.replica is None:
        raise ConfigError(f"--protocol {asked.protocol} needs --replica: node.py speaks only the simulator protocol.")
    outputs = [each for each in ((asked.json, as_json), (asked.junit, as_junit)) if each[0] is not None]
    if asked.json is not None and asked.json == asked.junit:
        raise ConfigError(f"{asked.json}: --json and --junit need different files.")
    for path, _ in outputs:
        check_file(path, "the report")
    if asked.trails is not None:
        check_directory(asked.trails)
    with text_beside(asked.json), text_beside(asked.junit):
        report = _grade(rules, asked)
        for path, encode in outputs:
            write_file(path, encode(report), "the report")
        print(as_plain_text(report), end="")
    if report.passed:
        return 0
    return 1 if report.counts["failed"] else TOO_BUSY


def _named(names: Sequence[str]) -> list[Rule]:
    for name in names:
        if name not in RULES:
            near = difflib.get_close_matches(name.lower(), RULES, n=1)
            hint = f"did you mean {near[0]}?" if near else "see --list, and name the program with --replica."
            raise ConfigError(f"{name}: no such rule; {hint}")
    return [rule for rule in RULES.values() if rule.name in names or not names]


def _options(asked: argparse.Namespace) -> list[str]:
    """Return the options that decide which rules apply."""
    return [f"--protocol {asked.protocol}"] * (asked.protocol != DEFAULT_PROTOCOL) + ["--durable"] * asked.durable


def _applicable(rules: Sequence[Rule], asked: argparse.Namespace) -> list[Rule]:
    given = {"", *_options(asked)}
    for rule in rules:
        if rule.name in asked.rules and rule.needs not in given:
            raise ConfigError(f"{rule.name}: this rule is tested only with {rule.needs}.")
    return [rule for rule in rules if rule.needs in given]


def _grade(rules: Sequence[Rule], asked: argparse.Namespace) -> Report:
    began = time.monotonic()
    is_built_in = asked.replica is None
    job = GradingJob(
        scenario="",
        config=CONFIG,
        seed=first_seed(asked.seed, CONFIG),
        command=(sys.executable, str(DEFAULT_PROGRAM)) if is_built_in else command_of(asked.replica),
        program=str(DEFAULT_PROGRAM) if is_built_in else asked.replica,
        trails=asked.trails,
        protocol=asked.protocol,
        is_durable=asked.durable,
    )
    display = LiveProgress if sys.stdout.isatty() and not asked.plain else Progress
    with closing(display(rules, runs=asked.repeat)) as progress:
        skipped = _test_all(job, asked.jobs, asked.repeat, progress)
    options = " ".join([*(() if is_built_in else ("--replica", shlex.quote(job.program))), *_options(asked), "--seed"])
    results = tuple(
        replace(found, repeat=f"{command()} grade {rule.name} {options} {found.seed}")
        if (found := progress.results.get(rule.name))
        else replace(Result.of(rule, "not reached", skipped), runs=0)
        for rule in rules
    )
    return Report(
        program=job.program,
        seed=job.seed,
        passed=all(each.verdict == "passed" for each in results),
        duration_s=time.monotonic() - began,
        rules=results,
    )


def _test_all(job: GradingJob, at_once: int, runs: int, progress: Progress) -> str:
    """Test the first rule alone, and then the others, the advanced ones first; return the reason for ending early."""
    tests = [(rule, (job.seed + run) % _SEEDS) for run in range(runs) for rule in progress.rules[::-1]]
    first = [(FIRST_RULE, job.seed)] if FIRST_RULE in progress.rules else []
    has_led = False
    for batch in (first, [each for each in tests if each not in first]):
        tasks = [(rule.name, partial(grade_rule, replace(job, scenario=rule.name, seed=seed))) for rule, seed in batch]
        with closing(call_in_parallel(tasks, at_once, progress.show)) as results:
            for result in results:
                progress.add(result)
                has_led = has_led or result.had_leader
                if not result.is_about_its_rule and (batch is first or not has_led):
                    return f"the replicas must start and run first; see {result.rule}"
                if not has_led:
                    return f"no leader was found, and every test needs one; see {result.rule}"
                if batch is first and result.evidence == "no progress":
                    return f"the rule {FIRST_RULE.name} must pass first"
    return ""
