"""A failing scenario is reduced to a small one that fails in the same way: by the same rule, in few steps.

Bold moves are tried first, again and again as long as anything is gained, with ever more seeds for each attempt, and by
turns with changes at random; then all moves, likewise. What is gained is taken at once, so all this is greedy: the
result is small, not the smallest.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from random import Random
from typing import Final, TypeAlias

from msgspec.structs import replace

from simulator.explore.shrinking.events import (
    closer_events,
    drop_fault_kinds,
    earlier_events,
    fewer_events,
    fewer_pairs,
    fewer_permanent_faults,
    simpler_events,
    single_fault,
)
from simulator.explore.shrinking.load import cut_after_failure, fewer_replicas, fewer_requests, other_pace
from simulator.explore.shrinking.random_search import random_search
from simulator.explore.shrinking.search import Reporter, Search
from simulator.explore.shrinking.settings import (
    earlier_requests,
    reset_all_settings,
    reset_each_setting,
    shorter_liveness_bound,
)
from simulator.explore.shrinking.trials import BudgetExhaustedError, Failure, Runner, Trials, failure_of
from simulator.scenarios.config import Config

TRIES: Final = 20_000
SECONDS: Final = 180.0
"""Unless the user has it otherwise, so many runs, and so long."""
FINAL_SEEDS: Final = 100
_SEEDS_PER_ROUND: Final = (1, 3, 10)
"""With so many seeds a scenario is tried, round after round."""
_FRUITLESS_SHARE: Final = 0.075
"""Changes at random that gain nothing, so large a share of all tries in a row, are enough of them."""
_EARLY_DIVISOR: Final = 8
"""In the beginning, so many times fewer."""
_SEED_SEARCH_SHARE: Final = 0.15
"""Of tries and time, so much is kept for the hunt at the end."""
_SIMPLIFY_SHARE: Final = 0.2
"""... and of what is left, so much for making it plainer."""
_SIMPLIFY_STEPS_FACTOR: Final = 1.1
"""A scenario that is plainer may take so many times the steps, before the hunt."""

Move: TypeAlias = Callable[[Search], None]

COARSE_MOVES: Final[Mapping[str, Move]] = {
    "nothing behind the failure": cut_after_failure,
    "no trouble of a kind": drop_fault_kinds,
    "fewer replicas": fewer_replicas,
    "plain machines and settings": reset_all_settings,
    "settled sooner": shorter_liveness_bound,
    "less that stays wrong": fewer_permanent_faults,
    "fewer events": fewer_events,
    "one event for all": single_fault,
    "fewer requests": fewer_requests,
    "events sooner": earlier_events,
    "requests sooner": earlier_requests,
    "another pace": other_pace,
}
"""By what is told of them: those that are tried first, and gain most."""
MOVES: Final[Mapping[str, Move]] = {
    **COARSE_MOVES,
    "fewer pairs of events": fewer_pairs,
    "plainer settings": reset_each_setting,
    "plainer events": simpler_events,
    "events closer together": closer_events,
}
"""All."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShrinkResult:
    """What came of it."""

    before: Failure
    after: Failure
    tries: int
    """So many runs were played, the first one apart."""
    is_done: bool
    """Whether nothing was left to be tried when it ended, rather than that tries or time were used up."""

    @property
    def factor(self) -> float:
        """How many times fewer steps there are."""
        return self.before.steps / max(self.after.steps, 1)


def shrink(
    config: Config,
    seed: int,
    *,
    play: Runner,
    tries: int = TRIES,
    final_seeds: int = FINAL_SEEDS,
    left: Callable[[], float] = lambda: 1.0,
    tell: Reporter = lambda _: None,
) -> ShrinkResult | None:
    """Reduce `config`, which fails with `seed`; None when it does not fail.

    At most `tries` runs are played, of them at least `final_seeds` seeds at the end for a sooner failure. `left` is asked
    which share of the time is left, and ends it at 0; apart from that, the result is the same whenever it is made.
    """
    before = failure_of(play, replace(config, seed=None), seed)
    if before is None:
        return None
    trials = Trials(play, before.finding.rule, limit=tries, left=left)
    search = Search(before, trials, tell)
    final_seeds = min(final_seeds, round(tries * _SEED_SEARCH_SHARE))
    trials.limit, trials.reserve = (
        round((tries - final_seeds) * (1 - _SIMPLIFY_SHARE)),
        _SEED_SEARCH_SHARE + _SIMPLIFY_SHARE,
    )
    is_done = _within_budget(lambda: _reduce(search, Random(f"{seed}/shrinking"), round(tries * _FRUITLESS_SHARE)))
    trials.limit, trials.reserve = tries - final_seeds, _SEED_SEARCH_SHARE
    is_done = _within_budget(lambda: _simplify(search)) and is_done
    trials.limit, trials.reserve = tries, 0.0
    is_done = _within_budget(lambda: _find_best_seed(search, final_seeds)) and is_done
    return ShrinkResult(before=before, after=search.best, tries=trials.count, is_done=is_done)


def _within_budget(work: Callable[[], None]) -> bool:
    """Whether it was done within what could be spent."""
    try:
        work()
    except BudgetExhaustedError:
        return False
    return True


def _reduce(search: Search, rng: Random, fruitless_max: int) -> None:
    """In good order, and at random, by turns, until neither gains anything."""
    for search.seeds in _SEEDS_PER_ROUND:
        _rounds(search, COARSE_MOVES)
        _random_round(search, rng, fruitless_max // _EARLY_DIVISOR)
    search.seeds = 1
    _rounds(search, MOVES)
    while _random_round(search, rng, fruitless_max):
        _rounds(search, MOVES)


def _random_round(search: Search, rng: Random, fruitless_max: int) -> bool:
    """Whether any change at random gained anything."""
    before, search.move = search.best, "anything"
    random_search(search, rng, fruitless_max)
    return search.best is not before


def _rounds(search: Search, moves: Mapping[str, Move]) -> None:
    """All these moves, again and again, as long as any of them gains anything."""
    before = None
    while search.best is not before:
        before = search.best
        for search.move, move in moves.items():
            move(search)


def _simplify(search: Search) -> None:
    """As plain as it can be, at hardly more steps."""
    search.seeds = _SEEDS_PER_ROUND[-1]
    search.bound = round(search.best.steps * _SIMPLIFY_STEPS_FACTOR)
    _rounds(search, MOVES)


def _find_best_seed(search: Search, seeds: int) -> None:
    """The seed with which it fails soonest, and nothing behind that."""
    search.bound = None
    search.move = "another seed"
    search.search_seeds(seeds)
    search.move = "nothing behind the failure"
    cut_after_failure(search)
