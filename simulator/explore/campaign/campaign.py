"""The campaign loop: run seeds until the count or the time limit is reached or, optionally, until the first failure.

Results are yielded in seed order, and `stop_at_failure` discards those of later seeds. So the findings do not depend on
the number or the speed of the workers.
"""

import itertools
import queue
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from typing import Final

from simulator.explore.campaign.batches import BATCH_SEEDS, Result, SeedBatch
from simulator.explore.campaign.workers import Pending, Workers, WorkersError
from simulator.explore.generation.selection import seeds_of

POLL_INTERVAL_S: Final = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The seeds that a campaign runs, and their division into batches."""

    first: int
    count: int | None
    """Number of seeds, or None to run until the time limit."""
    amnesia: bool = False
    stop_at_failure: bool = False
    batch_seeds: int = BATCH_SEEDS
    situation: str | None = None
    """If set, seeds that generate another situation are skipped, and not counted."""

    def batches(self) -> Iterator[SeedBatch]:
        """Yield the batches in seed order."""
        if self.situation is not None:
            seeds = itertools.islice(seeds_of(self.situation, self.first), self.count)
            while batch := tuple(itertools.islice(seeds, self.batch_seeds)):
                yield SeedBatch(seeds=batch)
            return
        end = None if self.count is None else self.first + self.count
        for first in itertools.count(self.first, self.batch_seeds):
            if end is not None and first >= end:
                return
            after = first + self.batch_seeds if end is None else min(first + self.batch_seeds, end)
            yield SeedBatch(seeds=range(first, after), amnesia=self.amnesia)


class Campaign:
    """Dispatcher that submits batches to workers and collects their results.

    `poll` is called periodically and may abort the campaign by raising. `has_time` returns whether another batch may
    start. `code` is the code digest that every worker must report.
    """

    def __init__(
        self, plan: Plan, workers: Workers, *, code: str, poll: Callable[[], None], has_time: Callable[[], bool]
    ) -> None:
        self._plan: Final = plan
        self._workers: Final = workers
        self._code: Final = code
        self._poll: Final = poll
        self._has_time: Final = has_time
        self._over: Final[queue.SimpleQueue[tuple[int, Pending]]] = queue.SimpleQueue()
        self._in_flight = 0

    def results(self) -> Generator[Result]:
        """Yield one result per seed, in order, or raise `WorkersError`. The workers are always released."""
        batches = enumerate(self._plan.batches())
        early: dict[int, tuple[Result, ...]] = {}
        awaited = 0
        completed = False
        try:
            while self._submit_batches(batches):
                number, results = self._take()
                early[number] = results
                while awaited in early:
                    for result in early.pop(awaited):
                        yield result
                        if result.findings and self._plan.stop_at_failure:
                            return
                    awaited += 1
            completed = True
        finally:
            self._workers.close(at_once=not completed)

    def _submit_batches(self, batches: Iterator[tuple[int, SeedBatch]]) -> bool:
        """Submit batches up to the workers' capacity, and return whether any are in flight."""
        while self._in_flight < self._workers.capacity and self._has_time():
            following = next(batches, None)
            if following is None:
                break
            self._begin(*following)
        return self._in_flight > 0

    def _begin(self, number: int, batch: SeedBatch) -> None:
        pending = self._workers.submit(batch)
        self._in_flight += 1
        pending.add_done_callback(lambda done: self._over.put((number, done)))

    def _take(self) -> tuple[int, tuple[Result, ...]]:
        """Wait for any batch to finish, and return its number and results."""
        while True:
            self._poll()
            try:
                number, pending = self._over.get(timeout=POLL_INTERVAL_S)
            except queue.Empty:
                continue
            self._in_flight -= 1
            return number, self._results_of(pending)

    def _results_of(self, pending: Pending) -> tuple[Result, ...]:
        try:
            played = pending.result()
        except Exception as error:
            raise self._workers.explain(error) from error
        if played.code != self._code:
            raise code_mismatch(played.code, self._code)
        return played.results


def code_mismatch(theirs: str, ours: str) -> WorkersError:
    """Build the error for a worker with a different code digest, on which the same seed would be a different run."""
    return WorkersError(
        f"A worker runs different code ({theirs}) than this command ({ours}): start the workers from the same checkout."
    )
