"""Generation of random commands on strings, counters and expiring keys."""

from itertools import count
from random import Random
from typing import Final, TypeAlias

Command: TypeAlias = tuple[str, ...]

REGISTERS: Final = 3
"""Number of string keys, unless the configuration sets `shared_keys`."""
COUNTERS: Final = ("c0", "c1")
EXPIRING_KEYS: Final = ("e0", "e1", "e2", "e3")
"""The string keys that commands may give a TTL."""

SHORTEST_MS: Final = 50
LONGEST_MS: Final = 3000


class RandomCommands:
    """Generates string and counter commands. Values are unique, so an equal value means no write; counters only
    grow.
    """

    def __init__(self, rng: Random, *, registers: int, size: int) -> None:
        self._rng: Final = rng
        self._size: Final = size
        self._texts: Final = count(1)
        self.registers: Final = tuple(f"r{number}" for number in range(registers or REGISTERS))

    def text(self) -> str:
        """Return a string value that has not been used before."""
        return f"v{next(self._texts)}.".ljust(self._size, "x")

    def register(self) -> str:
        """Return a random key that holds a string value."""
        return self._rng.choice(self.registers)

    def counter(self) -> str:
        """Return a random key that holds a counter."""
        return self._rng.choice(COUNTERS)

    def echo(self) -> Command:
        """Return an ECHO with a unique argument, which verifies the order of replies in a pipeline."""
        return "ECHO", f"echo{next(self._texts)}"

    # --- strings and counters ----------------------------------------------------------------------------------

    def read(self) -> Command:
        """Return a random read-only command on strings or counters."""
        some = COUNTERS if self._rng.random() < 0.5 else self._rng.sample(self.registers, min(2, len(self.registers)))
        commands: dict[Command, int] = {
            ("GET", self.register()): 6,
            ("GET", self.counter()): 4,
            ("MGET", *some): 2,
            ("EXISTS", self.register()): 1,
        }
        return self._one_of(commands)

    def write(self) -> Command:
        """Return a random write command on strings or counters."""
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

    # --- expiring keys -----------------------------------------------------------------------------------------

    def read_expiring(self) -> Command:
        """Return a GET of a random expiring key, which shows whether it has expired."""
        return "GET", self._rng.choice(EXPIRING_KEYS)

    def write_expiring(self) -> Command:
        """Return a random command that sets or removes the TTL of an expiring key, or changes its value."""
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

    def edit_expiring(self) -> Command:
        """Return a random command that appends to an expiring key or changes its TTL, but keeps its value."""
        key = self._rng.choice(EXPIRING_KEYS)
        commands: dict[Command, int] = {
            ("APPEND", key, self.text()): 2,
            ("APPEND", key, f"+{next(self._texts)}"): 4,
            ("PEXPIRE", key, str(LONGEST_MS)): 2,
            ("PERSIST", key): 2,
        }
        return self._one_of(commands)

    def _one_of(self, commands: dict[Command, int]) -> Command:
        return self._rng.choices(tuple(commands), tuple(commands.values()))[0]
