"""One mutant's trial: run from a copy of the code that has the mutation in it, it plays seeds until something is found.

    python -m tests.mutants.trial SEEDS TRIES SECONDS [FIRST [any|redis|members|SITUATION|EVENT]]

Seeds from FIRST on (default: 0) are those of the explorer; with `redis`, only those whose nodes serve Redis clients,
with `members`, those whose members come and go, and with the name of a rare situation or the type of an event, those in
which that happens. With TRIES above 0, the first failure is shrunk, too, for at most SECONDS. It prints JSON.
"""

import itertools
import sys
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

import msgspec

from simulator.explore.generation.added import added_situation
from simulator.explore.generation.generator import SITUATIONS, generate_scenario, situation
from simulator.explore.generation.membership import changes_members
from simulator.explore.generation.redis import serves_redis
from simulator.explore.shrinking.shrinking import shrink
from simulator.scenarios.config import Config
from simulator.virtual import RunResult, simulate

_CHOSEN: Final[Mapping[str, Callable[[int], bool]]] = {
    "any": lambda _: True,
    "redis": lambda seed: (serves_redis(seed) or changes_members(seed)) and not added_situation(seed),
    "members": lambda seed: changes_members(seed) and not added_situation(seed),
}


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a trial. A mutant that survived has no seed."""

    seeds: int
    """The number of seeds that were run."""
    seed: int | None = None
    checker: str = ""
    rule: str = ""
    sentence: str = ""
    steps: int = 0
    """The number of messages that actors had handled before the failure."""
    shrunk_steps: int | None = None
    tries: int = 0
    """How many runs shrinking took."""
    small: Config | None = None
    """The shrunk scenario."""
    small_seed: int = 0
    """The seed with which the shrunk scenario fails."""


def tried(seeds: int, tries: int, seconds: float, first: int = 0, scenarios: str = "any") -> Trial:
    """Run at most `seeds` seeds, and shrink the first failure within the given tries and seconds."""
    chosen = filter(_CHOSEN.get(scenarios) or partial(_has, scenarios), itertools.count(first))
    for count, seed in enumerate(itertools.islice(chosen, seeds), start=1):
        played = simulate(generate_scenario(seed), seed)
        if played.findings:
            return _found(played, count, tries, seconds)
    return Trial(seeds=seeds)


def _has(what: str, seed: int) -> bool:
    if what == "cas":
        return generate_scenario(seed).cas > 0
    if what in {"inline_hashes", "upgraded_hashes"}:
        config = generate_scenario(seed)
        return bool(config.redis and config.redis.inline_hashes) and config.is_upgraded == (what == "upgraded_hashes")
    if what in SITUATIONS:
        return situation(seed) == what
    return any(each.__struct_config__.tag == what for each in generate_scenario(seed).all_events)


def _found(played: RunResult, seeds: int, tries: int, seconds: float) -> Trial:
    finding, begun_at = played.findings[0], time.monotonic()

    def left() -> float:
        return 1 - (time.monotonic() - begun_at) / seconds

    small = shrink(played.config, played.seed, play=simulate, tries=tries, left=left) if tries else None
    return Trial(
        seeds=seeds,
        seed=played.seed,
        checker=finding.checker,
        rule=finding.rule,
        sentence=finding.sentence,
        steps=played.steps,
        shrunk_steps=None if small is None else small.after.steps,
        tries=0 if small is None else small.tries,
        small=None if small is None else small.after.config,
        small_seed=0 if small is None else small.after.seed,
    )


if __name__ == "__main__":
    print(
        msgspec.json.encode(
            tried(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]), *map(int, sys.argv[4:5]), *sys.argv[5:])
        ).decode()
    )
