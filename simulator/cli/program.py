"""Main function of `typed-raft simulate`: runs scenarios, prints the reports and returns the exit code."""

import sys
from collections.abc import Callable, Iterator
from typing import Final

from simulator.cli.arguments import DEFAULT_PROGRAM, Options, parse_arguments
from simulator.cli.batch import run_in_parallel, run_sequentially
from simulator.cli.display import LiveDisplay
from simulator.cli.job import Job, NullDisplay, WorkerError
from simulator.real.hub import Display
from simulator.real.interruption import InterruptedRunError
from simulator.real.processes import ProgramError
from simulator.report.output_paths import text_beside, write_file
from simulator.report.report import Report, encode_reports
from simulator.report.text import full_text, summary_line, summary_table
from simulator.run.run import Run
from simulator.scenarios.built_in import SCENARIOS
from simulator.scenarios.config import Config
from simulator.scenarios.loading import ConfigError
from util.exit_codes import exit_code_of
from util.installation import warn_of_other_checkout
from util.systems import NEEDS_POSIX, is_posix
from util.tables import aligned
from util.terminal import as_text, show_any_character

TOO_BUSY: Final = 3
"""Exit code for an inconclusive result: no fault was found, but the machine was too overloaded to evaluate
every run.
"""

_LINE_EVERY_S: Final = 5.0


class PlainDisplay:
    """Progress display that prints each event on its own line, and a status line every five seconds."""

    def __init__(self, scenario: str, config: Config) -> None:
        self._scenario = scenario
        self._config = config
        self._shown = 0
        self._next_line = 0.0

    def refresh(self, run: Run, now: float, *, idle: bool) -> None:  # noqa: ARG002 (printing is cheap)
        """Print new journal entries, and the status line if it is due."""
        entries = run.journal.entries
        while self._shown < len(entries):
            entry = entries[self._shown]
            self._shown += 1
            self._print(entry.at, entry.text)
        if now >= self._next_line:
            self._next_line = now + _LINE_EVERY_S
            self._print(now - self._config.start_wait, _status_line(run))

    def close(self) -> None:
        """Do nothing: printed lines need no cleanup."""

    def _print(self, at: float, text: str) -> None:
        sys.stdout.write(f"{self._scenario} {at:8.2f} s  {as_text(text)}\n")
        sys.stdout.flush()


def _status_line(run: Run) -> str:
    answered = run.clients.answers.by_type["ok"]
    return (
        f"{len(run.cluster.living())} replicas up, leader {run.cluster.leader or 'unknown'}, "
        f"{run.clients.sent} requests sent, {answered} answered, {run.clients.in_flight} in flight, "
        f"{run.router.traffic.total} messages"
    )


def main(arguments: list[str]) -> int:
    """Run the subcommand or scenarios given in `arguments`, and return the exit code."""
    show_any_character()
    match arguments:
        case ["explore", *rest]:
            from simulator.explore.campaign.command import main as explore  # noqa: PLC0415 (imports the replica's code)

            return explore(rest)
        case ["shrink", *rest]:
            from simulator.explore.shrinking.command import main as shrink  # noqa: PLC0415 (as above)

            return shrink(rest)
        case _:
            return exit_code_of_runs(lambda: _do(parse_arguments(arguments)))


def exit_code_of_runs(do: Callable[[], int]) -> int:
    """Call a command that runs replicas; report bad input or an interruption, and return the exit code."""
    try:
        return exit_code_of(do, ConfigError, ProgramError, WorkerError)
    except InterruptedRunError as error:
        print(f"\nThe simulator was {error}; no replica is left running.", file=sys.stderr)
        return error.exit_code


def _do(options: Options) -> int:
    if options.list:
        return _list()
    if options.show is not None:
        sys.stdout.buffer.write(SCENARIOS[options.show].as_file())
        return 0
    for remark in options.remarks:
        print(remark, file=sys.stderr)
    if any(job.program == str(DEFAULT_PROGRAM) for job in options.jobs):
        warn_of_other_checkout()
    if not (is_posix() or all(job.virtual for job in options.jobs)):
        raise ProgramError(f"A run with real processes {NEEDS_POSIX}; add --virtual.")
    with text_beside(options.json):
        return _run(options)


def _list() -> int:
    print(*aligned([(name, scenario.description) for name, scenario in SCENARIOS.items()]), sep="\n")
    return 0


def _run(options: Options) -> int:
    reports = []
    for report in _reports(options):
        reports.append(report)
        if len(options.jobs) > 1:
            print(as_text(summary_line(report)), flush=True)
    print(as_text(full_text(reports[0]) if len(reports) == 1 else summary_table(reports)), end="")
    if options.json is not None:
        write_file(options.json, encode_reports(reports), "the report")
    if all(report.passed for report in reports):
        return 0
    return TOO_BUSY if all(report.passed or report.too_busy for report in reports) else 1


def _reports(options: Options) -> Iterator[Report]:
    if options.parallelism > 1:
        return run_in_parallel(options.jobs, options.parallelism)
    return run_sequentially(options.jobs, lambda job: _display(options, job))


def _display(options: Options, job: Job) -> Display:
    """Choose the progress display: live on a terminal, else plain lines unless several runs each print a summary line.

    Runs in virtual time finish too quickly to need one.
    """
    if job.virtual:
        return NullDisplay()
    if sys.stdout.isatty() and not options.plain:
        return LiveDisplay(job.scenario, job.config)
    return NullDisplay() if len(options.jobs) > 1 else PlainDisplay(job.scenario, job.config)
