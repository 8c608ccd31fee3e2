"""Execution of one run, from its configuration to its report, including its trail and data directories."""

import contextlib
import multiprocessing
import os
import shutil
import tempfile
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from simulator.explain.conclusion import conclude
from simulator.real.hub import DATA_VARIABLE, Display, Hub
from simulator.real.interruption import Interruption
from simulator.real.processes import GRACE_S
from simulator.recording.network_trail import NetworkTrail
from simulator.report import trails
from simulator.report.output_paths import new_trail_directory
from simulator.report.report import Report, make_report, with_check
from simulator.run.run import Run
from simulator.scenarios.config import Config

TRAIL_VARIABLE: Final = "RAFT_TRAIL"
"""Environment variable that gives replicas the directory for their audit trails."""


class WorkerError(Exception):
    """A helper process exited without delivering its result; the message names the run in one sentence."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """Parameters of one run: scenario, seed, replica command and requested outputs."""

    scenario: str
    config: Config
    seed: int
    command: tuple[str, ...]
    program: str
    trails: Path | None = None
    """Directory that keeps every run's trails. If None, only failed runs keep theirs, in the temporary directory."""
    verify: bool = False
    """True to replay and verify the trails after the run."""
    page: Path | None = None
    """Output path of the HTML page that visualizes the run."""
    virtual: bool = False
    """True to run in virtual time instead of with real processes."""
    grace_s: float = GRACE_S
    ignored: tuple[str, ...] = ()
    """Unknown configuration fields, which are listed in the report."""


class NullDisplay:
    """Progress display that shows nothing."""

    def refresh(self, run: Run, now: float, *, idle: bool) -> None:
        """Do nothing: this display has no output."""

    def close(self) -> None:
        """Do nothing: this display needs no cleanup."""


def run_job(job: Job, display: Display) -> Report:
    """Execute a run and return its report. No replica process outlives the call, even on an error.

    Raises `InterruptedRunError` on a termination signal, `ProgramError` if the replica cannot be started, `ConfigError`
    if a requested page cannot be written, and `WorkerError` if the process that reads the trails dies.
    """
    if job.virtual:
        return _run_in_virtual_time(job)
    is_elsewhere = TRAIL_VARIABLE in os.environ
    if is_elsewhere:
        job = replace(job, trails=None)
    trail = trail_directory(job)
    environment = {TRAIL_VARIABLE: str(trail), **os.environ, **job.config.environment}
    environment.pop(DATA_VARIABLE, None)  # every run starts without data
    observer = NetworkTrail(trail)
    run = Run(job.config, job.seed, observer=observer)
    try:
        observer.begin(job.config, scenario=job.scenario, program=job.program, seed=job.seed)
        with (
            _data_directory(job, environment),
            Interruption() as interruption,
            Hub(run, job.command, environment, display, interruption, job.grace_s, printed=trail) as hub,
        ):
            hub.run_to_end()
        observer.close()
        report = _with_trail(make_report(run, job.scenario, job.program, job.ignored), job, trail)
    except BaseException:
        _discard(job, trail)
        raise
    if is_elsewhere or (report.passed and job.trails is None):
        _discard(job, trail)
        return replace(report, trail=os.environ.get(TRAIL_VARIABLE, ""))
    return replace(report, trail=str(trail))


@contextlib.contextmanager
def _data_directory(job: Job, environment: dict[str, str]) -> Iterator[None]:
    """Provide a temporary data directory for a `durable` run, and set it in the replicas' environment."""
    if not job.config.durable:
        yield
        return
    with tempfile.TemporaryDirectory(prefix=f"simulator-{job.scenario}-data-") as data:
        environment[DATA_VARIABLE] = data
        yield


def _run_in_virtual_time(job: Job) -> Report:
    """Execute a run in virtual time, and verify or render its trails if the job requests that."""
    from simulator.virtual.runner import simulate_with_trails  # noqa: PLC0415 (imports the replica's code)

    made: list[Path] = []

    def new_trails() -> Path:
        made.append(trail_directory(job))
        return made[-1]

    try:
        always = job.trails is not None or job.verify or job.page is not None
        report, trail = simulate_with_trails(
            job.config, job.seed, scenario=job.scenario, always=always, new_trails=new_trails
        )
        report = _with_trail(replace(report, ignored=job.ignored), job, trail)
    except BaseException:
        for directory in made:
            _discard(job, directory)
        raise
    if trail is not None and report.passed and job.trails is None:
        _discard(job, trail)
        trail = None
    return replace(report, trail="" if trail is None else str(trail))


def _with_trail(report: Report, job: Job, trail: Path | None) -> Report:
    """Verify the trails, explain failed checks and write the page, as requested, before the trails are deleted.

    A separate process reads the trails. Reading them here would raise the simulator's peak memory, which the OS also
    reports as the peak of every replica that is started later.
    """
    if trail is None:
        return report
    if report.passed and not (job.verify or job.page):
        return conclude(report, trail)
    with ProcessPoolExecutor(max_workers=1, mp_context=multiprocessing.get_context("spawn")) as reader:
        try:
            if job.verify:
                report = with_check(report, reader.submit(trails.check, trail).result())
            report = reader.submit(conclude, report, trail).result()
            if job.page is not None:
                reader.submit(trails.show, trail, job.page, f"{report.scenario}, seed {report.seed}").result()
        except BrokenProcessPool:
            raise WorkerError(
                f"{job.scenario}, seed {job.seed}: the process reading the trails exited unexpectedly; the machine may "
                "have run out of memory."
            ) from None
    return report


def trail_directory(job: Job) -> Path:
    """Create the trail directory for one run."""
    if job.trails is None:
        return Path(tempfile.mkdtemp(prefix=f"simulator-{job.scenario}-"))
    return new_trail_directory(job.trails, f"{job.scenario}-{job.seed}").resolve()


def _discard(job: Job, trail: Path | None) -> None:
    if trail is not None and job.trails is None:
        shutil.rmtree(trail, ignore_errors=True)
