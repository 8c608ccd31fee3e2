"""Main function of `typed-raft grade`: parses the arguments, tests the rules in parallel, and writes the reports."""

import argparse
import difflib
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from simulator.cli.arguments import DEFAULT_PROGRAM, bounded_int, first_seed
from simulator.cli.program import TOO_BUSY, exit_code_of_runs
from simulator.grading.display import LiveProgress, Progress
from simulator.grading.intake.programs import command_in, folder_with_files
from simulator.grading.job import DEFAULT_PROTOCOL, PROTOCOLS, GradingJob
from simulator.grading.plan import SEEDS, Plan
from simulator.grading.points import Points, as_gradescope, read_points
from simulator.grading.report import Report, as_json, as_junit, as_plain_text, rule_line
from simulator.grading.rules import MILESTONES, RULES, Rule
from simulator.grading.run import CONFIG
from simulator.grading.submissions import Course
from simulator.real.interruption import InterruptedRunError
from simulator.real.programs import ProgramError, command_of
from simulator.report.output_paths import check_directory, check_file, text_beside, write_file
from simulator.scenarios.loading import ConfigError
from simulator.scenarios.map_only import require_no_machine
from util.arguments import ArgumentParser
from util.durations import whole_seconds_of
from util.installation import document, warn_of_other_checkout
from util.program_name import command
from util.systems import usable_cpus
from util.terminal import as_text, show_any_character

_JOBS_PER_CPU: Final = 3
"""Default number of tests per CPU; above one because a test mostly waits for timeouts."""
_DEFAULT_JOBS_MAX: Final = 9
"""Upper limit of the default, because a container may see many more CPUs than its quota lets it use."""
_JOBS_MAX: Final = 64
_REPEAT_MAX: Final = 1_000
_SUBMISSION_LIMIT_S: Final = 20 * 60
_EPILOG: Final = f"""\
Exit code: 0 if every rule passed, 1 if a rule failed or the program sent no hello, 2 for bad input, 3 if none failed
but a test could not create its situation, 129 after SIGHUP, 130 after Ctrl-C, 141 if the output pipe was closed, 143
after SIGTERM. With --submissions, it is 0 once every submission has a report, whatever the verdicts.

{document("grading.md")} explains the tests and the reports."""


def main(arguments: list[str]) -> int:
    """Grade the replica that `arguments` name, and return the exit code."""
    show_any_character()
    return exit_code_of_runs(lambda: _do(_parser().parse_args(arguments)))


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog=f"{command()} grade",
        description="Test a replica, in any language, against the rules of Raft. Each test sets up the situation for "
        "one rule.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("rules", nargs="*", metavar="RULE", help="test only these rules (default: all; see --list)")
    add(
        "--milestone",
        action="append",
        choices=MILESTONES,
        default=[],
        metavar="NAME",
        help=f"test the rules of this milestone (repeatable): {', '.join(MILESTONES)}",
    )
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
    add("--seed", type=bounded_int(0, SEEDS - 1), metavar="N", help="seed of the tests' choices (default: random)")
    add(
        "--jobs",
        type=bounded_int(1, _JOBS_MAX),
        default=min(_JOBS_PER_CPU * usable_cpus(), _DEFAULT_JOBS_MAX),
        metavar="N",
        help=f"tests at a time, of five replicas each (default: {_JOBS_PER_CPU} per CPU, at most {_DEFAULT_JOBS_MAX})",
    )
    add("--json", type=Path, metavar="OUT", help="write the report as JSON; - is standard output")
    add("--junit", type=Path, metavar="OUT", help="write the report as JUnit XML; - is standard output")
    add(
        "--trails",
        type=Path,
        metavar="DIR",
        help="keep every test's trails here (default: keep only those of tests that do not pass)",
    )
    add("--list", action="store_true", help="list the rules and exit")
    add("--plain", action="store_true", help="print plain lines instead of the live display")
    add = parser.add_argument_group("courses").add_argument
    add(
        "--submissions",
        type=Path,
        metavar="PATH",
        help="run --replica in each submission of this folder or zip file, such as an export of Canvas, Moodle, "
        "Gradescope or GitHub Classroom; without --replica, each file is a program",
    )
    add(
        "--out",
        type=Path,
        metavar="DIR",
        help="with --submissions, write grades.csv and the reports here; give the same DIR again to continue an "
        "interrupted grading",
    )
    add(
        "--time-limit",
        type=_duration_s,
        metavar="TIME",
        help=f"maximum time per program, such as 90s or 10m (default: {_SUBMISSION_LIMIT_S // 60}m with --submissions)",
    )
    add("--gradescope", type=Path, metavar="OUT", help="write Gradescope's results.json; - is standard output")
    add("--points", type=Path, metavar="FILE", help="TOML file with the points of each rule (default: 1 each)")
    return parser


def _duration_s(text: str) -> int:
    if not (seconds := whole_seconds_of(text)):
        raise argparse.ArgumentTypeError(f"{text!r} must be a time of at least 1s, such as 90s or 10m")
    return seconds


def _do(asked: argparse.Namespace) -> int:
    rules = _named(asked.rules, asked.milestone)
    asked.durable = asked.durable or "persistence" in asked.milestone
    if asked.list:
        for rule in rules:
            print(f"{rule_line(rule)}; milestone {rule.milestone}" + f"; needs {rule.needs}" * bool(rule.needs))
        return 0
    _check_combination(asked)
    if asked.replica is None and asked.submissions is None:
        require_no_machine()
    points = Points() if asked.points is None else read_points(asked.points)
    plan = Plan(
        rules=tuple(rule for rule in _applicable(rules, asked) if _counts(rule, asked, points)),
        runs=asked.repeat,
        at_once=asked.jobs,
        time_limit_s=asked.time_limit or (None if asked.submissions is None else _SUBMISSION_LIMIT_S),
        options=tuple(_options(asked)),
    )
    job = GradingJob(
        scenario="",
        config=CONFIG,
        seed=first_seed(asked.seed, CONFIG),
        command=(sys.executable, str(DEFAULT_PROGRAM)),
        program=str(DEFAULT_PROGRAM) if asked.replica is None else asked.replica,
        is_built_in=asked.replica is None and asked.submissions is None,
        trails=asked.trails,
        protocol=asked.protocol,
        is_durable=asked.durable,
    )
    if job.is_built_in:
        warn_of_other_checkout()
    if asked.submissions is None:
        return _grade_one(asked, plan, job, points)
    progress = partial(_progress, asked, plan)
    course = Course(
        folder=asked.submissions, out=asked.out, replica=asked.replica, plan=plan, points=points, progress=progress
    )
    course.grade(job, is_seed_given=asked.seed is not None)
    return 0


def _counts(rule: Rule, asked: argparse.Namespace, points: Points) -> bool:
    """Return False for a rule of `liveness` that would raise the maximum of a course that has not asked for it."""
    is_for_points = asked.submissions is not None or asked.gradescope is not None
    is_asked_for = bool(asked.rules or asked.milestone) or rule.name in points.rules
    return rule.milestone != "liveness" or not is_for_points or is_asked_for


def _check_combination(asked: argparse.Namespace) -> None:
    if (asked.submissions is None) != (asked.out is None):
        raise ConfigError("--submissions and --out go together: one names the programs, the other the results.")
    if asked.submissions is not None:
        for name in ("json", "junit", "gradescope", "trails"):
            if getattr(asked, name) is not None:
                raise ConfigError(f"--{name} is for one program; with --submissions, all reports go to --out.")
    elif asked.protocol != DEFAULT_PROTOCOL and asked.replica is None:
        raise ConfigError(f"--protocol {asked.protocol} needs --replica: node.py speaks only the simulator protocol.")
    elif asked.points is not None and asked.gradescope is None:
        raise ConfigError("--points needs --gradescope or --submissions.")


def _grade_one(asked: argparse.Namespace, plan: Plan, job: GradingJob, points: Points) -> int:
    formats: dict[str, Callable[[Report], bytes]] = {
        "json": as_json,
        "junit": as_junit,
        "gradescope": partial(as_gradescope, points),
    }
    outputs: dict[Path, str] = {}
    for name in formats:
        if (path := getattr(asked, name)) is not None:
            if outputs.setdefault(path, name) != name:
                raise ConfigError(f"{path}: --{outputs[path]} and --{name} need different files.")
            check_file(path, "the report")
    if asked.trails is not None:
        check_directory(asked.trails)
    with text_beside(asked.json), text_beside(asked.junit), text_beside(asked.gradescope):
        progress, began = _progress(asked, plan), time.monotonic()
        try:
            with closing(progress):
                report = plan.grade(_with_command(job, is_upload=asked.gradescope is not None), progress)
        except InterruptedRunError, KeyboardInterrupt:
            so_far = plan.report(job, list(progress.results.values()), "the grading was interrupted")
            with suppress(OSError):  # after SIGHUP, the terminal is gone
                print(as_plain_text(replace(so_far, duration_s=time.monotonic() - began)), end="", flush=True)
            raise
        except ProgramError as error:
            if asked.gradescope is not None:  # without the file, a student would see no reason
                write_file(asked.gradescope, as_gradescope(points, plan.not_started(job, error)), "the report")
            raise
        for path, name in outputs.items():
            write_file(path, formats[name](report), "the report")
        print(as_plain_text(report), end="")
    if report.passed:
        return 0
    return 1 if report.counts["failed"] or report.counts["not tested"] else TOO_BUSY


def _with_command(job: GradingJob, *, is_upload: bool) -> GradingJob:
    """Resolve the job's program. A student's upload may have it in an inner folder."""
    if job.is_built_in:
        return job
    directory = folder_with_files(Path.cwd(), job.program) if is_upload else None
    if directory is None or directory == Path.cwd():
        return replace(job, command=command_of(job.program))
    print(as_text(f"The program runs in {directory}."), file=sys.stderr)
    trails = job.trails and job.trails.absolute()
    return replace(job, command=command_in(directory, job.program), directory=directory, trails=trails)


def _progress(asked: argparse.Namespace, plan: Plan) -> Progress:
    display = LiveProgress if sys.stdout.isatty() and not asked.plain else Progress
    return display(plan.rules, runs=plan.runs, explains=asked.submissions is None)


def _named(names: Sequence[str], milestones: Sequence[str]) -> list[Rule]:
    for name in names:
        if name not in RULES:
            near = difflib.get_close_matches(name.lower(), RULES, n=1)
            hint = f"did you mean {near[0]}?" if near else "see --list, and name the program with --replica."
            hint = f"did you mean --milestone {name}?" if name in MILESTONES else hint
            raise ConfigError(f"{name}: no such rule; {hint}")
    return [
        rule
        for rule in RULES.values()
        if rule.name in names or rule.milestone in milestones or not (names or milestones)
    ]


def _options(asked: argparse.Namespace) -> list[str]:
    """Return the options that decide which rules apply."""
    return [f"--protocol {asked.protocol}"] * (asked.protocol != DEFAULT_PROTOCOL) + ["--durable"] * asked.durable


def _applicable(rules: Sequence[Rule], asked: argparse.Namespace) -> list[Rule]:
    given = {"", *_options(asked)}
    for rule in rules:
        if rule.name in asked.rules and rule.needs not in given:
            raise ConfigError(f"{rule.name}: this rule is tested only with {rule.needs}.")
    return [rule for rule in rules if rule.needs in given]
