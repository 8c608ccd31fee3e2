"""The state of a shrinking search: the smallest failure so far, and the evaluation of candidates against it."""

import itertools
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, TypeAlias

from msgspec.structs import replace

from simulator.explore.shrinking.size import cost, size_of
from simulator.explore.shrinking.trials import Failure, Trials
from simulator.explore.shrinking.validity import allowed_from, is_safety
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, Heal, Resume

Reporter: TypeAlias = Callable[[str], None]

_UNLIMITED_STEPS: Final = 10**12
"""Step limit for candidates when the best failure has no step count, because the simulator crashed."""


class Search:
    """Holder of the smallest known failure. A candidate replaces it if it violates the same rule and is smaller.

    Any change to a scenario alters the interleaving, so a candidate fails only with some seeds: `seeds` is the number
    tried. If `bound` is set, a simpler scenario is accepted if it fails within `bound` steps, even if the best one
    fails sooner.
    """

    def __init__(self, first: Failure, trials: Trials, tell: Reporter) -> None:
        self.first: Final = first
        self._trials: Final = trials
        self._report: Final = tell
        self._is_allowed: Final = allowed_from(first)
        self.keeps_end: Final = not is_safety(first)
        """True if the final healing events must be kept, as they must for a liveness failure."""
        self.best = first
        self.seeds = 1
        self.bound: int | None = None
        self.move = ""
        """Name of the current move, for progress messages."""

    @property
    def config(self) -> Config:
        """The smallest failing scenario found so far."""
        return self.best.config

    @property
    def events(self) -> tuple[AnyEvent, ...]:
        """The best scenario's events in order, without the final healing and the events after it."""
        return self.body_of(self.config)

    @property
    def permanent(self) -> tuple[AnyEvent, ...]:
        """The best scenario's permanent faults: the events after its final healing."""
        return tuple(event for event in self._end_of(self.config) if not isinstance(event, Heal | Resume))

    def attempt_permanent(self, permanent: tuple[AnyEvent, ...]) -> bool:
        """Try the best scenario with other permanent faults, and return whether it became the new best."""
        heals = tuple(event for event in self._end_of(self.config) if isinstance(event, Heal | Resume))
        return self.attempt(replace(self.config, events=(), extra_events=(*self.events, *heals, *permanent)))

    def attempt(self, config: Config, seeds: int | None = None) -> bool:
        """Run a candidate, and return whether it became the new best. Raises `BudgetExhaustedError`."""
        if config == self.config or not self._is_allowed(config):
            return False
        return self._take(config, itertools.islice(self._seeds_to_try(), seeds or self.seeds))

    def found(self, config: Config, seed: int, steps_max: int) -> Failure | None:
        """Return the failure of a valid candidate within `steps_max` steps, or None. Raises `BudgetExhaustedError`."""
        return self._trials.failure(config, seed, steps_max) if self._is_allowed(config) else None

    def keep(self, found: Failure) -> bool:
        """Make `found` the new best if it is smaller, and return whether it was."""
        if not self._is_smaller(found):
            return False
        before, self.best = self.best, found
        self._report(f"{self.move}: {before.steps:,} -> {found.steps:,} steps (try {self._trials.count:,})")
        return True

    def attempt_events(self, events: tuple[AnyEvent, ...]) -> bool:
        """Try the best scenario with other events, and return whether it became the new best."""
        return self.attempt(self.with_events(events))

    def with_events(self, events: tuple[AnyEvent, ...], lifetime: float | None = None) -> Config:
        """Return the best scenario with other events and, optionally, another lifetime."""
        return self.with_body(self.config, events, lifetime)

    def body_of(self, config: Config) -> tuple[AnyEvent, ...]:
        """Return a scenario's events in order, without the final healing and the events after it."""
        events = config.all_events
        return events[: len(events) - len(self._end_of(config))]

    def with_body(self, config: Config, events: tuple[AnyEvent, ...], lifetime: float | None = None) -> Config:
        """Return `config` with other events and, optionally, another lifetime. The final healing moves to the
        new end.
        """
        lifetime = config.lifetime if lifetime is None else lifetime
        end = tuple(replace(event, time=lifetime) for event in self._end_of(config))
        body = sorted(events, key=lambda event: event.time)
        return replace(config, events=(), extra_events=(*body, *end), lifetime=lifetime)

    def search_seeds(self, seeds: int) -> None:
        """Run the best scenario with seeds 1 to `seeds`, and keep the earliest failure. Raises
        `BudgetExhaustedError`.
        """
        self._take(self.config, iter(range(1, seeds + 1)))

    def _end_of(self, config: Config) -> tuple[AnyEvent, ...]:
        """Return the final `heal` event and those after it, for a liveness failure. A safety failure needs none of
        them.
        """
        if not self.keeps_end:
            return ()
        is_before = partial(_is_before_the_end, config)
        return tuple(itertools.dropwhile(is_before, config.all_events))

    def _seeds_to_try(self) -> Iterator[int]:
        """Yield seeds to try, starting with those that have already failed."""
        promising = dict.fromkeys((self.best.seed, self.first.seed))
        yield from promising
        yield from (seed for seed in itertools.count(1) if seed not in promising)

    def _take(self, config: Config, seeds: Iterator[int]) -> bool:
        best: Failure | None = None
        steps_max = (self.best.steps if self.bound is None else self.bound) or _UNLIMITED_STEPS
        for seed in seeds:
            found = self._trials.failure(config, seed, steps_max)
            if found is not None and (best is None or cost(found) < cost(best)):
                best, steps_max = found, found.steps
        return best is not None and self.keep(best)

    def _is_smaller(self, other: Failure) -> bool:
        if self.bound is None:
            return cost(other) < cost(self.best)
        return other.steps <= self.bound and size_of(other.config) < size_of(self.config)


def _is_before_the_end(config: Config, event: AnyEvent) -> bool:
    """Return whether an event precedes the final healing at the end of the lifetime."""
    return event.time < config.lifetime or not isinstance(event, Heal | Resume)
