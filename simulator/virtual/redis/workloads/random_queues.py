"""Generation of random blocking pops and pushes on lists that are mostly empty."""

from collections.abc import Callable
from random import Random
from typing import Final

from simulator.virtual.redis.workloads.random_commands import Command

_LONGEST_WAIT_S: Final = 0.5
_SHORTEST_WAIT_S: Final = 0.01
_EACH: Final = 30
"""Number of commands per pair of lists; with more, the linearizability check would become intractable."""


class RandomQueues:
    """Generates queue commands on pairs of lists: elements pushed to the first are popped, or moved to the second.

    All clients use one pair, and then move on to the next. Pops outnumber pushes, so a timeout often races with a push.
    """

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        """Create the generator; `text` returns a unique value on each call."""
        self._rng: Final = rng
        self._text: Final = text
        self._drawn = 0

    @property
    def keys(self) -> tuple[str, ...]:
        """The keys of all lists used so far."""
        pairs = (self._drawn + _EACH - 1) // _EACH
        return tuple(f"{letter}{number}" for number in range(pairs) for letter in "qd")

    def command(self) -> Command:
        """Return a random blocking pop or move, or a push that can serve one."""
        first, second = (f"{letter}{self._drawn // _EACH}" for letter in "qd")
        self._drawn += 1
        seconds = f"{_LONGEST_WAIT_S * self._rng.random() ** 2 + _SHORTEST_WAIT_S:.2f}"
        commands: dict[Command, int] = {
            ("BLPOP", first, seconds): 3,
            ("BLMOVE", first, second, "LEFT", "RIGHT", seconds): 4,
            ("BRPOP", second, seconds): 5,
            ("RPUSH", first, self._text()): 5,
        }
        return self._rng.choices(tuple(commands), tuple(commands.values()))[0]
