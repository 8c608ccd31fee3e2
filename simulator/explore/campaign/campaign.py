"""A campaign: seed after seed until there are enough, the time is over, or, if that is asked for, something breaks.

Whoever is done first, results are given in the order of the seeds, and `stop_at_failure` drops those of later seeds: so
what a campaign finds does not depend on how many workers there are, or on how quick each of them was.
"""

from __future__ import annotations

import itertools
import queue
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from typing import Final

from simulator.explore.campaign.batches import BATCH_SEEDS, Result, SeedBatch
from simulator.explore.campaign.workers import Pending, Workers, WorkersError

POLL_INTERVAL_S: Final = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Which seeds are to be played."""

    first: int
    count: int | None
    """None: as many as there is time for."""
    amnesia: bool = False
    stop_at_failure: bool = False
    batch_seeds: int = BATCH_SEEDS

    def batches(self) -> Iterator[SeedBatch]:
        """All lots, in order."""
        end = None if self.count is None else self.first + self.count
        for first in itertools.count(self.first, self.batch_seeds):
            if end is not None and first >= end:
                return
            after = first + self.batch_seeds if end is None else min(first + self.batch_seeds, end)
            yield SeedBatch(seeds=range(first, after), amnesia=self.amnesia)


class Campaign:
    """Hands lots to workers and takes the results; `poll` is called now and then, and may end it by an exception.

    `has_time` says whether another lot may be begun. `code` is what every worker is to have played.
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

    def results(self) -> Generator[Result, None, None]:
        """One for each seed, in order; raises WorkersError. Workers are let go of in any case."""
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
        """Keep every worker busy; whether anything is under way."""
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
        """Wait for a lot to be over, whichever it is."""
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
    """A worker's results are worth nothing here: its seeds mean something else."""
    return WorkersError(
        f"A worker runs other code ({theirs}) than this command ({ours}): start the workers from the same checkout."
    )
