"""Execution of several runs, sequentially or in parallel worker processes."""

import multiprocessing
import signal
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from contextvars import ContextVar
from functools import partial
from multiprocessing.connection import Connection, wait
from multiprocessing.context import SpawnContext
from typing import Final, NamedTuple

from simulator.cli.job import Job, NullDisplay, WorkerError, run_job
from simulator.real.hub import Display
from simulator.real.interruption import InterruptedRunError, Interruption
from simulator.real.orphans import work_for_parent
from simulator.real.processes import ProgramError
from simulator.report.report import Report
from simulator.scenarios.loading import ConfigError

_CHECK_EVERY_S: Final = 0.2
_TO_PARENT: Final = ContextVar[Connection | None]("to_parent", default=None)


class _Status(NamedTuple):
    text: str


def report_status(text: str) -> None:
    """Tell the caller of `call_in_parallel` what this task is doing. Outside such a task, do nothing."""
    if (results := _TO_PARENT.get()) is not None:
        results.send(_Status(text))


def run_sequentially(jobs: Sequence[Job], display_for: Callable[[Job], Display]) -> Iterator[Report]:
    """Run the jobs one at a time, yielding each report as soon as it is ready."""
    for job in jobs:
        with closing(display_for(job)) as display:
            report = run_job(job, display)
        yield report


def run_in_parallel(jobs: Sequence[Job], at_once: int) -> Iterator[Report]:
    """Run up to `at_once` jobs in parallel, yielding reports in order of completion."""
    tasks = [(f"{job.scenario}, seed {job.seed}", partial(run_job, job, NullDisplay())) for job in jobs]
    return call_in_parallel(tasks, at_once)


def call_in_parallel[Result](
    tasks: Sequence[tuple[str, Callable[[], Result]]],
    at_once: int,
    show: Callable[[Mapping[str, str]], None] = lambda _: None,
) -> Generator[Result]:
    """Call each named function in a process of its own, up to `at_once` at a time; yield results as they come.

    `show` gets the last status of each running task, by name, several times a second.
    """
    context = multiprocessing.get_context("spawn")
    waiting = list(reversed(tasks))
    workers: list[_Worker[Result]] = []
    with Interruption() as interruption:
        try:
            while waiting or workers:
                while waiting and len(workers) < at_once:
                    workers.append(_Worker(context, *waiting.pop()))
                show({worker.name: worker.status for worker in workers})
                ended = wait([worker.results for worker in workers], _CHECK_EVERY_S)
                interruption.check()
                for worker in [worker for worker in workers if worker.results in ended]:
                    for result in worker.receive():
                        workers.remove(worker)
                        yield result
        finally:
            for worker in workers:
                worker.stop()


class _Worker[Result]:
    """A child process that calls one function and sends its result through a pipe."""

    def __init__(self, context: SpawnContext, name: str, function: Callable[[], Result]) -> None:
        self.name = name
        self.status = ""
        self.results, sending = context.Pipe(duplex=False)
        self._process = context.Process(target=_work, args=(function, sending), name=f"simulator {name}")
        self._process.start()
        sending.close()

    def receive(self) -> Iterator[Result]:
        """Receive a status, or else yield the result once the process has exited; re-raises the run's error, if any."""
        try:
            result: Result | _Status | ProgramError | ConfigError | WorkerError = self.results.recv()
        except EOFError:
            self._process.join()
            raise WorkerError(
                f"{self.name}: the worker process exited without a report (exit code {self._process.exitcode})."
            ) from None
        if isinstance(result, _Status):
            self.status = result.text
            return
        self.results.close()
        self._process.join()
        if isinstance(result, ProgramError | ConfigError | WorkerError):
            raise result
        yield result

    def stop(self) -> None:
        """Send SIGTERM to the worker and wait until it has stopped its replicas and exited."""
        self._process.terminate()
        self._process.join()
        self.results.close()


def _work(function: Callable[[], object], results: Connection) -> None:
    """Call a function in this worker process; on SIGTERM, a run stops its replicas before exiting."""
    work_for_parent(signal.SIGTERM)
    _TO_PARENT.set(results)
    with suppress(InterruptedRunError, KeyboardInterrupt):
        try:
            results.send(function())
        except (ProgramError, ConfigError, WorkerError) as error:
            results.send(error)
