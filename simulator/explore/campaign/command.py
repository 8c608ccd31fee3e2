"""The `typed-raft explore` command: run many random scenarios and report the seeds that violate an invariant."""

import sys
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from simulator.explain.conclusion import conclude
from simulator.explore.campaign.arguments import Options, parse_arguments
from simulator.explore.campaign.batches import code_digest, run_seed
from simulator.explore.campaign.campaign import Campaign
from simulator.explore.campaign.coverage_source import branches
from simulator.explore.campaign.progress import LiveProgress, PlainProgress, Progress
from simulator.explore.campaign.summary import CampaignReport, End, Failure, Summary, encode
from simulator.explore.campaign.summary_text import closing_text
from simulator.explore.campaign.workers import Processes, Workers, WorkersError
from simulator.explore.campaign.workers_dask import Dask
from simulator.real.interruption import InterruptedRunError, Interruption
from simulator.report.output_paths import new_trail_directory, text_beside, write_file
from simulator.scenarios.loading import ConfigError
from simulator.scenarios.map_only import require_no_machine
from simulator.virtual.factory import check_log_level
from util.exit_codes import exit_code_of
from util.installation import warn_of_other_checkout

Clock = Callable[[], float]


def main(arguments: list[str]) -> int:
    """Run the command and return its exit code."""
    try:
        return exit_code_of(lambda: _run(parse_arguments(arguments)), ConfigError, WorkersError)
    except InterruptedRunError as error:  # before there was anything to report
        print(f"\nThe campaign was {error}.", file=sys.stderr)
        return error.exit_code


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The report of a finished campaign, and the interruption that ended it, if any."""

    explored: CampaignReport
    interrupted: InterruptedRunError | None


def explore(options: Options, workers: Workers, *, clock: Clock = time.monotonic) -> Outcome:
    """Run a campaign with a progress display. Raises `WorkersError` if the workers fail."""
    summary = Summary(options.plan)
    begun_at = clock()
    seconds = options.seconds
    progress = _progress(options, summary, clock)
    interrupted: InterruptedRunError | None = None

    def has_time() -> bool:
        return seconds is None or clock() - begun_at < seconds

    try:
        with Interruption() as interruption:

            def poll() -> None:
                interruption.check()
                progress.poll()

            campaign = Campaign(options.plan, workers, code=code_digest(), poll=poll, has_time=has_time)
            with closing(campaign.results()) as results:
                for result in results:
                    kept = len(summary.failed)
                    summary.add(result)
                    for failure in summary.failed[kept:]:
                        progress.failed(failure)
    except InterruptedRunError as error:
        interrupted = error
    finally:
        progress.close()
    end = _end(options, summary, interrupted)
    wall_s = clock() - begun_at
    return Outcome(
        explored=summary.conclude(end, code=code_digest(), wall_s=wall_s, branches=branches()), interrupted=interrupted
    )


def _run(options: Options) -> int:
    require_no_machine()
    check_log_level()
    warn_of_other_checkout()
    with text_beside(options.json):
        return _run_and_report(options)


def _run_and_report(options: Options) -> int:
    print(f"Running seeds from {options.plan.first}, {_describe_workers(options)}.", flush=True)
    workers = Dask(options.dask) if options.dask is not None else Processes(options.jobs)
    ended = explore(options, workers)
    print(closing_text(ended.explored), end="")
    if options.json is not None:
        write_file(options.json, encode(ended.explored), "the report")
    if ended.interrupted is not None:
        print(f"\nThe campaign was {ended.interrupted}.", file=sys.stderr)
        return ended.interrupted.exit_code
    if options.trails is not None and ended.explored.failed:
        _keep_trails(options.trails, ended.explored, amnesia=options.plan.amnesia)
    return 0 if ended.explored.passed else 1


def _describe_workers(options: Options) -> str:
    if options.dask is not None:
        return f"on the Dask workers of {options.dask}"
    return f"in {options.jobs} process{'' if options.jobs == 1 else 'es'}"


def _progress(options: Options, summary: Summary, clock: Clock) -> Progress:
    if sys.stdout.isatty() and not options.plain:
        return LiveProgress(summary, clock, options.seconds)
    return PlainProgress(summary, clock, options.seconds)


def _end(options: Options, summary: Summary, interrupted: InterruptedRunError | None) -> End:
    if interrupted is not None:
        return "interrupted"
    if summary.failures and options.plan.stop_at_failure:
        return "stopped at the first failure"
    return "all seeds played" if options.seconds is None else "time over"


def _keep_trails(directory: Path, explored: CampaignReport, *, amnesia: bool) -> None:
    """Rerun the first failing seed and write its audit trails. Runs are deterministic, so it fails again."""
    failure = explored.failed[0]
    trails = new_trail_directory(directory, f"{explored.scenario}-{failure.seed}")
    print(f"Trails of seed {failure.seed}: {trails}{_rerun(failure, trails, amnesia=amnesia)}")


def _rerun(failure: Failure, trails: Path, *, amnesia: bool) -> str:
    """Rerun a failing seed with trails, and return a remark if it crashed or unexpectedly passed."""
    try:
        played = run_seed(failure.seed, amnesia=amnesia, trails=trails)
    except Exception as error:  # noqa: BLE001 (the failure may be a simulator crash; the trails end there)
        return f"; they end at the crash with {type(error).__name__}: {error}"
    conclude(played.report, trails)
    return "" if played.findings else "; the rerun with trails passed, so the failure is not deterministic"
