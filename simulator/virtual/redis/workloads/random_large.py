"""Generation of large Redis commands, with up to hundreds of arguments.

The scenario's simulated time per argument (`work_ms`) makes them as slow as far larger real commands.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final

from simulator.virtual.redis import scripts
from simulator.virtual.redis.workloads.random_commands import COUNTERS, Command

_SIZES: Final = (40, 200)
"""Minimum and maximum number of keys, members or commands in a large request."""
_SET: Final = "large set"


class RandomLarge:
    """Generates requests with many keys, members or commands, and requests with long replies."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        self._rng: Final = rng
        self._text: Final = text

    def commands(self) -> Sequence[Command]:
        """Return a large command, transaction, script or pipeline."""
        size = self._rng.randint(*_SIZES)
        keys = [f"large{number}" for number in range(size)]
        increments = [("INCR", COUNTERS[0])] * size
        requests: tuple[Callable[[], Sequence[Command]], ...] = (
            lambda: [("MSET", *(word for key in keys for word in (key, self._text())))],
            lambda: [("MGET", *keys)],
            lambda: [("DEL", *keys)],
            lambda: [("KEYS", "*")],
            lambda: [("SADD", _SET, *(self._text() for _ in keys)), ("SMEMBERS", _SET), ("DEL", _SET)],
            lambda: [("MULTI",), *increments, ("EXEC",)],
            lambda: [scripts.as_eval(scripts.together(scripts.TOGETHER, increments))],
            lambda: [("MGET", *keys[: _SIZES[0]])] * (size // 10),
        )
        return self._rng.choice(requests)()
