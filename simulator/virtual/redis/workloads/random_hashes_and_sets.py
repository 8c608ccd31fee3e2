"""Generation of random commands on hashes and sets."""

from collections.abc import Callable
from random import Random
from typing import Final

from simulator.virtual.redis.workloads.random_commands import LONGEST_MS, SHORTEST_MS, Command

HASHES: Final = ("h0", "h1")
SETS: Final = ("s0", "s1", "s2")
EXPIRING_SET: Final = "s9"
"""The only set that may get a TTL. It is never renamed, because the checker could not track its expiry time then."""
HASH_AND_SET_KEYS: Final = (*HASHES, *SETS, EXPIRING_SET)

_FIELDS: Final = ("f0", "f1", "f2")
_COUNT: Final = "n"
_SUM: Final = "x"
_MEMBERS: Final = tuple(f"m{number}" for number in range(6))


class RandomHashesAndSets:
    """Generates commands on few keys, fields and members, so that clients conflict; `text` returns unique values."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        self._rng: Final = rng
        self._text: Final = text

    def _some(self, of: tuple[str, ...], most: int = 2) -> list[str]:
        return self._rng.sample(of, self._rng.randint(1, most))

    def read(self) -> Command:
        """Return a random read-only command on a hash or set."""
        return self._read_set() if self._rng.random() < 0.5 else self._read_hash()

    def write(self) -> Command:
        """Return a random write command on a hash or set."""
        kinds = {self._change_set: 10, self._change_hash: 10, self._combine: 3, self._change_key: 3, self._end: 2}
        return self._rng.choices(tuple(kinds), tuple(kinds.values()))[0]()

    def watched(self) -> tuple[Command, Command]:
        """Return a read and a write of the same key, for a WATCH transaction."""
        key, other = self._rng.choice(HASHES), self._rng.choice(SETS)
        if self._rng.random() < 0.5:
            return ("HGET", key, _FIELDS[0]), ("HSET", key, _FIELDS[0], self._text())
        return ("SMEMBERS", other), ("SADD", other, self._rng.choice(_MEMBERS))

    def _read_hash(self) -> Command:
        key, field, fields = self._rng.choice(HASHES), self._rng.choice(_FIELDS), self._some(_FIELDS)
        count = str(self._rng.choice((1, 2, -3)))
        commands: dict[Command, int] = {
            ("HGET", key, field): 6,
            ("HGET", key, _COUNT): 2,
            ("HMGET", key, *fields): 2,
            ("HGETALL", key): 6,
            ("HLEN", key): 2,
            ("HEXISTS", key, field): 1,
            ("HSTRLEN", key, field): 1,
            ("HKEYS", key): 1,
            ("HVALS", key): 1,
            ("HSCAN", key, "0"): 1,
            ("HRANDFIELD", key): 1,
            ("HRANDFIELD", key, count): 1,
            ("HRANDFIELD", key, count, "WITHVALUES"): 1,
            ("TYPE", key): 1,
        }
        return self._one_of(commands)

    def _change_hash(self) -> Command:
        key, field = self._rng.choice(HASHES), self._rng.choice(_FIELDS)
        pairs = [word for each in self._some(_FIELDS) for word in (each, self._text())]
        commands: dict[Command, int] = {
            ("HSET", key, *pairs): 8,
            ("HSETNX", key, field, self._text()): 2,
            ("HDEL", key, *self._some(_FIELDS)): 4,
            ("HDEL", key, _COUNT): 1,
            ("HINCRBY", key, _COUNT, str(self._rng.randint(1, 5))): 4,
            ("HINCRBYFLOAT", key, _SUM, "0.5"): 2,
        }
        return self._one_of(commands)

    def _read_set(self) -> Command:
        key, others = self._rng.choice((*SETS, EXPIRING_SET)), self._some((*SETS, EXPIRING_SET), most=3)
        count = str(self._rng.choice((1, 2, -3)))
        commands: dict[Command, int] = {
            ("SMEMBERS", key): 8,
            ("SISMEMBER", key, self._rng.choice(_MEMBERS)): 3,
            ("SMISMEMBER", key, *self._some(_MEMBERS)): 1,
            ("SCARD", key): 3,
            ("SSCAN", key, "0"): 1,
            ("SRANDMEMBER", key): 1,
            ("SRANDMEMBER", key, count): 1,
            ("SINTER", *others): 1,
            ("SUNION", *others): 1,
            ("SDIFF", *others): 1,
            ("SINTERCARD", str(len(others)), *others): 1,
            ("EXISTS", key): 1,
        }
        return self._one_of(commands)

    def _change_set(self) -> Command:
        key, other = self._rng.choice((*SETS, EXPIRING_SET)), self._rng.choice(SETS)
        commands: dict[Command, int] = {
            ("SADD", key, *self._some(_MEMBERS, most=3)): 10,
            ("SREM", key, *self._some(_MEMBERS)): 3,
            ("SPOP", key): 4,
            ("SPOP", key, "2"): 1,
            ("SMOVE", key, other, self._rng.choice(_MEMBERS)): 3,
        }
        return self._one_of(commands)

    def _combine(self) -> Command:
        names = ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")
        return self._rng.choice(names), self._rng.choice(SETS), *self._some(SETS, most=3)

    def _change_key(self) -> Command:
        """Return a command that deletes, renames, copies or overwrites a whole key."""
        key, other = self._rng.sample((*HASHES, *SETS), 2)
        commands: dict[Command, int] = {
            ("DEL", key): 4,
            ("RENAME", key, other): 3,
            ("COPY", key, other, "REPLACE"): 3,
            ("SET", key, self._text()): 1,
        }
        return self._one_of(commands)

    def _end(self) -> Command:
        """Return a command that sets or removes the TTL of the expiring set."""
        lasts = str(round(SHORTEST_MS * (LONGEST_MS / SHORTEST_MS) ** self._rng.random()))
        commands: dict[Command, int] = {("PEXPIRE", EXPIRING_SET, lasts): 3, ("PERSIST", EXPIRING_SET): 1}
        return self._one_of(commands)

    def _one_of(self, commands: dict[Command, int]) -> Command:
        return self._rng.choices(tuple(commands), tuple(commands.values()))[0]
