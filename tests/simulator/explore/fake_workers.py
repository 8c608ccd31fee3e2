"""Fake batch functions for workers, and workers that a test controls."""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Final

from simulator.explore.campaign.batches import BatchResult, Result, SeedBatch, code_digest
from simulator.explore.campaign.workers import Pending, Work, WorkersError
from simulator.virtual import Finding

FIFO_VARIABLE: Final = "TEST_FIFO"
BROKEN: Final = Finding(rule="seven is lucky", sentence="this one is not", at=1.5, step=70)


def result(seed: int, *, broken: bool = False) -> Result:
    """A made-up result for a seed."""
    return Result(
        seed=seed,
        replicas=3 + seed % 3,
        findings=(BROKEN,) if broken else (),
        steps=10 * seed,
        virtual_s=1.5,
        cpu_s=0.25,
        events={"vote.granted": seed % 4},
        faults={"lost": seed, "slow": 1},
    )


def fake_batch(batch: SeedBatch) -> BatchResult:
    """Return made-up results in which every seed that ends in 7 fails."""
    return BatchResult(code=code_digest(), results=tuple(result(seed, broken=seed % 10 == 7) for seed in batch.seeds))


def play_other_code(batch: SeedBatch) -> BatchResult:
    return BatchResult(code="other", results=fake_batch(batch).results)


def end_the_process(_lot: SeedBatch) -> BatchResult:
    os._exit(3)


def fail(_lot: SeedBatch) -> BatchResult:
    raise ArithmeticError("seven is not lucky")


def say_so_and_wait(_lot: SeedBatch) -> BatchResult:
    """Hold the pipe of the environment open for as long as this process lives."""
    with Path(os.environ[FIFO_VARIABLE]).open("wb", buffering=0) as fifo:
        fifo.write(b"here")
        while True:
            signal.pause()


class Task:
    """A batch that runs when the test decides."""

    def __init__(self, work: Work, batch: SeedBatch) -> None:
        self.batch: Final = batch
        self._work: Final = work
        self._done: Callable[[Pending], None] | None = None

    def add_done_callback(self, fn: Callable[[Pending], None], /) -> None:
        self._done = fn

    def result(self) -> BatchResult:
        return self._work(self.batch)

    def finish(self) -> None:
        assert self._done is not None
        self._done(self)


class ManualWorkers:
    """Workers that finish one arbitrary batch each time the campaign polls."""

    def __init__(self, work: Work = fake_batch, *, capacity: int = 4, order: int = 0) -> None:
        self._work: Final = work
        self._random: Final = Random(order)
        self.capacity: Final = capacity
        self.under_way: Final[list[Task]] = []
        self.given: Final[list[SeedBatch]] = []
        self.closed: Final[list[bool]] = []

    def submit(self, batch: SeedBatch) -> Pending:
        assert not self.closed
        assert len(self.under_way) < self.capacity
        task = Task(self._work, batch)
        self.under_way.append(task)
        self.given.append(batch)
        return task

    def explain(self, error: Exception) -> WorkersError:
        return WorkersError(f"explained: {error}")

    def close(self, *, at_once: bool) -> None:
        self.closed.append(at_once)

    def finish_one(self) -> None:
        task = self._random.choice(self.under_way)
        self.under_way.remove(task)
        task.finish()


class InstantWorkers(ManualWorkers):
    """Workers that run a batch as soon as it is submitted."""

    def submit(self, batch: SeedBatch) -> Done:
        return Done(self._work(batch))


class Done:
    """A finished batch."""

    def __init__(self, played: BatchResult) -> None:
        self._played = played

    def add_done_callback(self, fn: Callable[[Done], None], /) -> None:
        fn(self)

    def result(self) -> BatchResult:
        return self._played
