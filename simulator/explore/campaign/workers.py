"""The interface of the workers that run seed batches, and its implementation with local processes."""

import multiprocessing
import signal
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from typing import Final, Protocol, TypeAlias

from simulator.explore.campaign.batches import BatchResult, SeedBatch, run_batch
from simulator.real.orphans import work_for_parent

Work: TypeAlias = Callable[[SeedBatch], BatchResult]
"""The function that runs a batch. It must be defined at module level, so that workers can import it."""

_BATCHES_PER_POOL: Final = 512
"""Batches after which the worker processes are replaced, to bound the effect of a memory leak."""


class WorkersError(Exception):
    """Workers are unavailable, were lost, or run different code. The message says which, and what to do."""


class Pending(Protocol):
    """A future for the result of a submitted batch."""

    def add_done_callback(self, fn: Callable[[Pending], None], /) -> object:
        """Register `fn` to be called, on any thread, when the batch has finished."""

    def result(self) -> BatchResult:
        """Wait for the batch's result, or raise the exception that ended it."""


class Workers(Protocol):
    """A pool of workers that run seed batches concurrently."""

    @property
    def capacity(self) -> int:
        """Number of in-flight batches that keeps all workers busy, including a reserve."""

    def submit(self, batch: SeedBatch) -> Pending:
        """Queue a batch for the next free worker."""

    def explain(self, error: Exception) -> WorkersError:
        """Translate the exception that ended a batch into an error for the user."""

    def close(self, *, at_once: bool) -> None:
        """Release the workers. With `at_once`, do not wait for running batches."""


class Processes:
    """A pool of local worker processes. They exit with the parent process and leave Ctrl-C to it."""

    def __init__(self, jobs: int, work: Work = run_batch) -> None:
        self._jobs: Final = jobs
        self._work: Final = work
        self._others: Final = set(multiprocessing.active_children())
        self._given = 0
        self._pool = self._new_pool()

    @property
    def capacity(self) -> int:
        """Two batches per process, so that no process idles between batches."""
        return 2 * self._jobs

    def submit(self, batch: SeedBatch) -> Future[BatchResult]:
        """Queue a batch for the first free process."""
        if self._given == _BATCHES_PER_POOL:
            self._given = 0
            self._pool.shutdown(wait=False)
            self._pool = self._new_pool()
        self._given += 1
        with _sigint_blocked():
            return self._pool.submit(self._work, batch)

    def explain(self, error: Exception) -> WorkersError:
        """Translate the death of a process, or an exception in it, into an error for the user."""
        if isinstance(error, BrokenProcessPool):
            return WorkersError("A worker process exited unexpectedly: the machine may have run out of memory.")
        return WorkersError(f"A worker process failed: {type(error).__name__}: {error}.")

    def close(self, *, at_once: bool) -> None:
        """Shut down the processes. With `at_once`, kill them in the middle of a batch."""
        if at_once:
            for process in set(multiprocessing.active_children()) - self._others:
                process.kill()
        self._pool.shutdown(wait=True, cancel_futures=True)

    def _new_pool(self) -> ProcessPoolExecutor:
        context = multiprocessing.get_context("spawn")
        return ProcessPoolExecutor(self._jobs, mp_context=context, initializer=_initialize_worker)


def _initialize_worker() -> None:
    """Make a new worker process ignore Ctrl-C and exit with its parent."""
    if sys.platform == "linux":
        work_for_parent(signal.SIGKILL)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})


@contextmanager
def _sigint_blocked() -> Iterator[None]:
    """Block SIGINT, so that a process started meanwhile cannot receive Ctrl-C before it ignores that signal."""
    if not hasattr(signal, "pthread_sigmask"):  # Windows
        yield
        return
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
