"""Single commands, drawn at random: on texts, on counters, and on keys that end."""

from __future__ import annotations

from itertools import count
from random import Random
from typing import Final, TypeAlias

Command: TypeAlias = tuple[str, ...]

REGISTERS: Final = 3
"""Unless the configuration names a number."""
COUNTERS: Final = ("c0", "c1")
EXPIRING_KEYS: Final = ("e0", "e1", "e2", "e3")
"""Keys that end, in so far as they are given a deadline."""

SHORTEST_MS: Final = 50
LONGEST_MS: Final = 3000


class RandomCommands:
    """No text is written twice, so a key that holds what it held has not changed; and counters only go up."""

    def __init__(self, rng: Random, *, registers: int, size: int) -> None:
        self._rng: Final = rng
        self._size: Final = size
        self._texts: Final = count(1)
        self.registers: Final = tuple(f"r{number}" for number in range(registers or REGISTERS))

    def text(self) -> str:
        """A new one."""
        return f"v{next(self._texts)}.".ljust(self._size, "x")

    def register(self) -> str:
        """A key that holds a text."""
        return self._rng.choice(self.registers)

    def counter(self) -> str:
        """A key that holds a number."""
        return self._rng.choice(COUNTERS)

    def echo(self) -> Command:
        """A word that has to come back at its place."""
        return "ECHO", f"echo{next(self._texts)}"

    # --- texts and counters ------------------------------------------------------------------------------------

    def read(self) -> Command:
        """Something that changes nothing."""
        some = COUNTERS if self._rng.random() < 0.5 else self._rng.sample(self.registers, min(2, len(self.registers)))
        commands: dict[Command, int] = {
            ("GET", self.register()): 6,
            ("GET", self.counter()): 4,
            ("MGET", *some): 2,
            ("EXISTS", self.register()): 1,
        }
        return self._one_of(commands)

    def write(self) -> Command:
        """Something that may change something."""
        key, text = self.register(), self.text()
        others = self._rng.sample(self.registers, min(2, len(self.registers)))
        commands: dict[Command, int] = {
            ("SET", key, text): 8,
            ("SET", key, text, "NX"): 2,
            ("SET", key, text, "XX"): 2,
            ("SET", key, text, "GET"): 2,
            ("DEL", key): 2,
            ("MSET", *(word for each in others for word in (each, self.text()))): 2,
            ("INCR", self.counter()): 6,
            ("INCRBY", self.counter(), str(self._rng.randint(2, 9))): 2,
        }
        return self._one_of(commands)

    # --- keys that end -----------------------------------------------------------------------------------------

    def read_expiring(self) -> Command:
        """Whether it is still there."""
        return "GET", self._rng.choice(EXPIRING_KEYS)

    def write_expiring(self) -> Command:
        """Let a key end, or not, or change what it holds until then."""
        key, text = self._rng.choice(EXPIRING_KEYS), self.text()
        lasts = str(round(SHORTEST_MS * (LONGEST_MS / SHORTEST_MS) ** self._rng.random()))
        commands: dict[Command, int] = {
            ("SET", key, text, "PX", lasts): 8,
            ("PEXPIRE", key, lasts): 3,
            ("SET", key, text): 4,
            ("PERSIST", key): 2,
            ("SET", key, text, "KEEPTTL"): 1,
            ("APPEND", key, text): 2,
            ("DEL", key): 1,
        }
        return self._one_of(commands)

    def _one_of(self, commands: dict[Command, int]) -> Command:
        return self._rng.choices(tuple(commands), tuple(commands.values()))[0]
