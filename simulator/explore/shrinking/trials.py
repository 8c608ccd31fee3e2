"""Budgeted, cached runs of shrinking candidates, each checked for a violation of the target rule."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Protocol

import msgspec

from simulator.explore.campaign.batches import CRASHED
from simulator.scenarios.config import Config
from simulator.virtual.world.result import Finding, RunResult


class Runner(Protocol):
    """Interface of the function that runs a scenario in virtual time."""

    def __call__(self, config: Config, seed: int, /, *, steps_max: int | None = None) -> RunResult:
        """Run `config` with `seed` for at most `steps_max` steps, and return the result."""


class BudgetExhaustedError(Exception):
    """The run or time budget is used up, so the search must end with its best result so far."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A scenario and seed that fail, with the finding and the length of the run."""

    config: Config
    seed: int
    finding: Finding
    """The first finding of the run."""
    steps: int
    """Messages that actors processed until the failure, or 0 if the simulator crashed."""
    virtual_s: float


class Trials:
    """Runner of candidates that caches results and raises `BudgetExhaustedError` after `limit` runs or when time is up.

    `left` returns the remaining share of the time budget, which must exceed `reserve`.
    """

    def __init__(self, play: Runner, rule: str, *, limit: int, left: Callable[[], float]) -> None:
        self._play: Final = play
        self._rule: Final = rule
        self._left: Final = left
        self._known: Final[dict[tuple[bytes, int], tuple[Failure | None, int]]] = {}
        """Cached results by scenario and seed, each with the step limit of its run."""
        self.limit = limit
        self.reserve = 0.0
        self.count = 0

    def failure(self, config: Config, seed: int, steps_max: int) -> Failure | None:
        """Return the violation of the target rule within `steps_max` steps, or None. Raises `BudgetExhaustedError`."""
        key = (msgspec.json.encode(config), seed)
        found, played = self._known.get(key, (None, 0))
        if found is None and played < steps_max:
            if self.count >= self.limit or self._left() <= self.reserve:
                raise BudgetExhaustedError
            self.count += 1
            found = failure_of(self._play, config, seed, steps_max)
            if found is not None and found.finding.rule != self._rule:
                found = None
            self._known[key] = found, steps_max
        return found


def failure_of(play: Runner, config: Config, seed: int, steps_max: int | None = None) -> Failure | None:
    """Run a scenario once, and return its first finding or None. An exception in the simulator counts as a finding."""
    try:
        played = play(config, seed, steps_max=steps_max)
    except Exception as error:  # noqa: BLE001 (any simulator crash may be the failure to shrink)
        finding = Finding(rule=CRASHED, sentence=f"{type(error).__name__}: {error}", at=0.0, step=0)
        return Failure(config=config, seed=seed, finding=finding, steps=0, virtual_s=0.0)
    if not played.findings:
        return None
    first = played.findings[0]
    return Failure(config=config, seed=seed, finding=first, steps=played.steps, virtual_s=played.virtual_s)
