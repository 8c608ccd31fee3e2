"""Execution of several runs, sequentially or in parallel worker processes."""

from __future__ import annotations

import multiprocessing
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait
from multiprocessing.context import SpawnContext, SpawnProcess
from typing import Final

from simulator.console.job import Job, NullDisplay, WorkerError, run_job
from simulator.real.hub import Display
from simulator.real.interruption import InterruptedRunError, Interruption
from simulator.real.orphans import work_for_parent
from simulator.real.processes import ProgramError
from simulator.report.report import Report
from simulator.scenarios.loading import ConfigError

_CHECK_EVERY_S: Final = 0.2


def run_sequentially(jobs: Sequence[Job], display_for: Callable[[Job], Display]) -> Iterator[Report]:
    """Run the jobs one at a time, yielding each report as soon as it is ready."""
    for job in jobs:
        with closing(display_for(job)) as display:
            report = run_job(job, display)
        yield report


def run_in_parallel(jobs: Sequence[Job], at_once: int) -> Iterator[Report]:
    """Run up to `at_once` jobs in parallel, yielding reports in order of completion."""
    context = multiprocessing.get_context("spawn")
    waiting = list(reversed(jobs))
    workers: list[_Worker] = []
    with Interruption() as interruption:
        try:
            while waiting or workers:
                while waiting and len(workers) < at_once:
                    workers.append(_Worker.start(context, waiting.pop()))
                ended = wait([worker.results for worker in workers], _CHECK_EVERY_S)
                interruption.check()
                for worker in [worker for worker in workers if worker.results in ended]:
                    workers.remove(worker)
                    yield worker.report()
        finally:
            for worker in workers:
                worker.stop()


@dataclass(slots=True, kw_only=True)
class _Worker:
    """A child process that executes one job and sends its report through a pipe."""

    job: Job
    process: SpawnProcess
    results: Connection

    @classmethod
    def start(cls, context: SpawnContext, job: Job) -> _Worker:
        receiving, sending = context.Pipe(duplex=False)
        process = context.Process(target=_work, args=(job, sending), name=f"simulator {job.scenario}")
        process.start()
        sending.close()
        return cls(job=job, process=process, results=receiving)

    def report(self) -> Report:
        """Receive the report and wait for the process to exit; re-raises the run's error, if any."""
        try:
            result: Report | ProgramError | ConfigError | WorkerError = self.results.recv()
        except EOFError:
            self.process.join()
            raise WorkerError(
                f"{self.job.scenario}, seed {self.job.seed}: the worker process exited without a report (exit code "
                f"{self.process.exitcode})."
            ) from None
        finally:
            self.results.close()
        self.process.join()
        if isinstance(result, ProgramError | ConfigError | WorkerError):
            raise result
        return result

    def stop(self) -> None:
        """Send SIGTERM to the worker and wait until it has stopped its replicas and exited."""
        self.process.terminate()
        self.process.join()
        self.results.close()


def _work(job: Job, results: Connection) -> None:
    """Run one job in this worker process; on SIGTERM, stop the replicas before exiting."""
    work_for_parent(signal.SIGTERM)
    with suppress(InterruptedRunError, KeyboardInterrupt):
        try:
            results.send(run_job(job, NullDisplay()))
        except (ProgramError, ConfigError, WorkerError) as error:
            results.send(error)
