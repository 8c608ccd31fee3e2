"""The search for the fewest requests that show a fault of a machine."""

from random import Random
from typing import Final

from typed_raft.testing.trials import Failure, Step, Trials

_WORK_MAX: Final = 200_000_000
_FRUITLESS_TRIES_MAX: Final = 2_000


def shrunk(trials: Trials, failure: Failure) -> Failure:
    """Return the shortest failure with the same cause that a bounded search finds."""
    search = _Search(trials, failure)
    search.remove_stretches()
    search.vary()
    return search.best


class _Search:
    """Tries each list of steps with the requests that it has, or with those that its seeds now draw.

    The second keeps a request valid that names something, such as the number of an order, which a removal changes.
    """

    def __init__(self, trials: Trials, failure: Failure) -> None:
        self.best = failure
        self._trials: Final = trials
        self._work_max: Final = trials.work + _WORK_MAX
        self._random: Final = Random(0)

    def remove_stretches(self) -> None:
        """Remove ever smaller stretches of requests, until no single one can go."""
        self._try(self.best.steps)
        size = len(self.best.steps) // 2
        while size:
            start, length = 0, len(self.best.steps)
            while start < len(steps := self.best.steps):
                fewer = steps[:start] + steps[start + size :]
                if not (self._try(fewer) or self._try(_drawn_again(fewer, start))):
                    start += size
            size = size // 2 or int(len(self.best.steps) < length)

    def vary(self) -> None:
        """Remove, move and replace requests at random: one large deposit may do the work of five small ones."""
        fruitless = 0
        while fruitless < _FRUITLESS_TRIES_MAX and (length := len(self.best.steps)) > 1:
            self._try(self._variant())
            fruitless = 0 if len(self.best.steps) < length else fruitless + 1

    def _variant(self) -> list[Step]:
        random, steps = self._random, list(self.best.steps)
        for _ in range(min(random.choice((0, 1, 1, 2, 3)), len(steps) - 1)):
            del steps[random.randrange(len(steps))]
        for _ in range(random.choice((0, 1, 1, 2))):
            steps[random.randrange(len(steps))] = Step(random.random())
        if not random.randrange(4):
            steps.insert(random.randrange(len(steps)), steps.pop(random.randrange(len(steps))))
        return _drawn_again(steps, random.choice((0, len(steps))))

    def _try(self, steps: list[Step]) -> bool:
        """Keep `steps`, which are no more than the best, if they fail for the same cause."""
        if self._trials.work > self._work_max:
            return False
        try:
            found = self._trials.run(steps)
        except Exception:  # noqa: BLE001  # the generator does not expect this state
            return False
        if found is None or found.fault.cause != self.best.fault.cause:
            return False
        self.best = found
        return True


def _drawn_again(steps: list[Step], start: int) -> list[Step]:
    return [*steps[:start], *(Step(each.seed) for each in steps[start:])]
