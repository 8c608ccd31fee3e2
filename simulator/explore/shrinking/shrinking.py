"""The shrinking algorithm: reduce a failing scenario to one that violates the same rule in few steps.

Coarse moves are repeated while they help, with more seeds per attempt in each round, alternating with random search.
Then all moves are applied likewise. The search is greedy, so the result is small but not minimal.
"""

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
"""Default budget of a shrinking search: maximum runs, and maximum seconds."""
FINAL_SEEDS: Final = 100
_SEEDS_PER_ROUND: Final = (1, 3, 10)
"""Number of seeds tried per candidate in each successive round."""
_FRUITLESS_SHARE: Final = 0.075
"""Maximum consecutive random attempts without improvement, as a share of the budget of runs."""
_EARLY_DIVISOR: Final = 8
"""Divisor of the random search's limit on fruitless attempts during the first rounds."""
_SEED_SEARCH_SHARE: Final = 0.15
"""Share of the run and time budget reserved for the final search for a better seed."""
_SIMPLIFY_SHARE: Final = 0.2
"""Share of the remaining budget reserved for simplifying the scenario."""
_SIMPLIFY_STEPS_FACTOR: Final = 1.1
"""Factor by which simplification may increase the number of steps, before the final seed search."""

Move: TypeAlias = Callable[[Search], None]

COARSE_MOVES: Final[Mapping[str, Move]] = {
    "cut after the failure": cut_after_failure,
    "drop a kind of fault": drop_fault_kinds,
    "fewer replicas": fewer_replicas,
    "default machines and settings": reset_all_settings,
    "shorter liveness bound": shorter_liveness_bound,
    "fewer permanent faults": fewer_permanent_faults,
    "fewer events": fewer_events,
    "single fault": single_fault,
    "fewer requests": fewer_requests,
    "earlier events": earlier_events,
    "earlier requests": earlier_requests,
    "different request pacing": other_pace,
}
"""The moves that gain most and are tried first, by their names in progress messages."""
MOVES: Final[Mapping[str, Move]] = {
    **COARSE_MOVES,
    "fewer pairs of events": fewer_pairs,
    "simpler settings": reset_each_setting,
    "simpler events": simpler_events,
    "events closer together": closer_events,
}
"""All shrinking moves, coarse and fine, by their names in progress messages."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShrinkResult:
    """The outcome of shrinking: the original failure and the reduced one."""

    before: Failure
    after: Failure
    tries: int
    """Number of runs, not counting the initial run of the original scenario."""
    is_done: bool
    """True if the search ran out of moves, False if it ran out of runs or time."""

    @property
    def factor(self) -> float:
        """Steps of the original failure divided by steps of the reduced one."""
        return self.before.steps / max(self.after.steps, 1)


def shrink(
    config: Config,
    seed: int,
    *,
    play: Runner,
    tries: int = TRIES,
    left: Callable[[], float] = lambda: 1.0,
    tell: Reporter = lambda _: None,
) -> ShrinkResult | None:
    """Reduce `config`, which fails with `seed`. Return None if it does not fail.

    At most `tries` runs are made, of which up to `FINAL_SEEDS` are reserved for finding a seed that fails sooner.
    `left` returns the remaining share of the time budget, and 0 ends the search. Apart from that, the result is
    deterministic.
    """
    before = failure_of(play, replace(config, seed=None), seed)
    if before is None:
        return None
    trials = Trials(play, before.finding.rule, limit=tries, left=left)
    search = Search(before, trials, tell)
    final_seeds = min(FINAL_SEEDS, round(tries * _SEED_SEARCH_SHARE))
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
    """Run `work`, and return whether it finished before the budget was exhausted."""
    try:
        work()
    except BudgetExhaustedError:
        return False
    return True


def _reduce(search: Search, rng: Random, fruitless_max: int) -> None:
    """Alternate systematic moves and random search until neither makes progress."""
    for search.seeds in _SEEDS_PER_ROUND:
        _rounds(search, COARSE_MOVES)
        _random_round(search, rng, fruitless_max // _EARLY_DIVISOR)
    search.seeds = 1
    _rounds(search, MOVES)
    while _random_round(search, rng, fruitless_max):
        _rounds(search, MOVES)


def _random_round(search: Search, rng: Random, fruitless_max: int) -> bool:
    """Run one random search, and return whether it improved the best failure."""
    before, search.move = search.best, "random change"
    random_search(search, rng, fruitless_max)
    return search.best is not before


def _rounds(search: Search, moves: Mapping[str, Move]) -> None:
    """Apply all `moves` repeatedly until none of them makes progress."""
    before = None
    while search.best is not before:
        before = search.best
        for search.move, move in moves.items():
            move(search)


def _simplify(search: Search) -> None:
    """Simplify the scenario as far as possible, allowing slightly more steps."""
    search.seeds = _SEEDS_PER_ROUND[-1]
    search.bound = round(search.best.steps * _SIMPLIFY_STEPS_FACTOR)
    _rounds(search, MOVES)


def _find_best_seed(search: Search, seeds: int) -> None:
    """Find the seed with which the scenario fails soonest, then remove everything after the failure."""
    search.bound = None
    search.move = "another seed"
    search.search_seeds(seeds)
    search.move = "cut after the failure"
    cut_after_failure(search)
