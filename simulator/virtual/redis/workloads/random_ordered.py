"""Generation of random commands on sorted sets and lists, and of PUBLISH."""

from collections.abc import Callable
from random import Random
from typing import Final

from simulator.virtual.redis.workloads.random_commands import Command

SORTED_SETS: Final = ("z0", "z1")
LISTS: Final = ("l0", "l1")
ORDERED_KEYS: Final = (*SORTED_SETS, *LISTS)

CHANNEL: Final = "news"
"""The pub/sub channel that clients publish and subscribe to."""
LONGEST_WAIT_S: Final = 2.0
WAITING: Final = frozenset({"BLPOP", "BRPOP", "BLMOVE", "BZPOPMIN"})
"""The blocking commands, which wait until an element is available."""


def waits_s(command: Command) -> float:
    """Return the seconds for which a command may block; 0 if it is not a blocking command."""
    if command[0] == "CHANGES":
        return int(command[-1]) / 1000
    if command[0] in {"XREAD", "XREADGROUP"} and "BLOCK" in command:
        return int(command[command.index("BLOCK") + 1]) / 1000
    return float(command[-1]) if command[0] in WAITING else 0.0


_MEMBERS: Final = tuple(f"m{number}" for number in range(5))
_WORD: Final = "w"
"""A list element that occurs repeatedly, unlike the unique values."""
_SCORES: Final = ("0", "1", "1.5", "2", "-3")


class RandomOrdered:
    """Generates commands on few keys, members, scores and elements, so that clients conflict."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        """Create the generator; `text` returns a unique value on each call."""
        self._rng: Final = rng
        self._text: Final = text

    def read(self) -> Command:
        """Return a random read-only command on a sorted set or list."""
        return self._read_scores() if self._rng.random() < 0.5 else self._read_list()

    def write(self) -> Command:
        """Return a random write command on a sorted set or list, or a PUBLISH."""
        return self._change_scores() if self._rng.random() < 0.5 else self._change_list()

    def _read_scores(self) -> Command:
        key, member = self._rng.choice(SORTED_SETS), self._rng.choice(_MEMBERS)
        least, greatest = sorted(self._rng.sample(_SCORES, 2), key=float)
        commands: dict[Command, int] = {
            ("ZRANGE", key, "0", "-1", "WITHSCORES"): 8,
            ("ZRANGE", key, "0", "1"): 2,
            ("ZRANGE", key, f"({least}", greatest, "BYSCORE"): 2,
            ("ZREVRANGE", key, "0", "1"): 2,
            ("ZSCORE", key, member): 4,
            ("ZRANK", key, member): 3,
            ("ZCARD", key): 3,
            ("ZCOUNT", key, least, f"({greatest}"): 2,
            ("ZSCAN", key, "0"): 1,
            ("ZRANDMEMBER", key): 1,
            ("TYPE", key): 1,
        }
        return self._one_of(commands)

    def _change_scores(self) -> Command:
        key, other = self._rng.sample(SORTED_SETS, 2)
        member, score = self._rng.choice(_MEMBERS), self._rng.choice(_SCORES)
        pairs = [word for each in self._rng.sample(_MEMBERS, self._rng.randint(1, 3)) for word in (self._score(), each)]
        option = self._rng.choice(("NX", "XX", "GT", "LT", "CH"))
        least, greatest = sorted(self._rng.sample(_SCORES, 2), key=float)
        commands: dict[Command, int] = {
            ("ZADD", key, *pairs): 10,
            ("ZADD", key, option, *pairs): 3,
            ("ZINCRBY", key, score, member): 5,
            ("ZREM", key, member): 3,
            ("ZPOPMIN", key): 5,
            ("BZPOPMIN", key, self._timeout()): 2,
            ("ZPOPMAX", key, "2"): 2,
            ("ZREMRANGEBYSCORE", key, least, greatest): 2,
            ("ZREMRANGEBYRANK", key, "0", "0"): 1,
            ("ZUNIONSTORE", key, "2", key, other): 1,
            ("ZINTERSTORE", other, "2", key, other): 1,
            ("RENAME", key, other): 1,
            ("DEL", key): 1,
        }
        return self._one_of(commands)

    def _read_list(self) -> Command:
        key, index = self._rng.choice(LISTS), self._rng.choice(("0", "-1", "1"))
        commands: dict[Command, int] = {
            ("LRANGE", key, "0", "-1"): 8,
            ("LRANGE", key, "1", "2"): 1,
            ("LINDEX", key, index): 3,
            ("LLEN", key): 3,
            ("LPOS", key, _WORD): 1,
        }
        return self._one_of(commands)

    def _change_list(self) -> Command:
        key, other = self._rng.sample(LISTS, 2)
        words = [self._text() for _ in range(self._rng.randint(1, 3))]
        sides = self._rng.choice(("LEFT", "RIGHT")), self._rng.choice(("LEFT", "RIGHT"))
        commands: dict[Command, int] = {
            ("RPUSH", key, *words): 6,
            ("LPUSH", key, *words): 4,
            ("RPUSH", key, _WORD): 3,
            ("RPUSHX", key, self._text()): 1,
            ("LPOP", key): 6,
            ("RPOP", key): 3,
            ("LPOP", key, "2"): 2,
            ("BLPOP", key, self._timeout()): 6,
            ("BRPOP", key, self._timeout()): 2,
            ("BLMOVE", key, self._rng.choice((key, other)), *sides, self._timeout()): 3,
            ("LMOVE", key, self._rng.choice((key, other)), *sides): 4,
            ("RPOPLPUSH", key, other): 2,
            ("LINSERT", key, self._rng.choice(("BEFORE", "AFTER")), _WORD, self._text()): 3,
            ("LREM", key, "1", _WORD): 2,
            ("LSET", key, "-1", self._text()): 2,
            ("LTRIM", key, "0", "2"): 2,
            ("PUBLISH", CHANNEL, self._text()): 3,
            ("RENAME", key, other): 1,
            ("DEL", key): 1,
        }
        return self._one_of(commands)

    def _timeout(self) -> str:
        """Return a random timeout in seconds for a blocking command, biased towards short ones."""
        return f"{LONGEST_WAIT_S * self._rng.random() ** 2 + 0.01:.2f}"

    def _score(self) -> str:
        return self._rng.choice(_SCORES)

    def _one_of(self, commands: dict[Command, int]) -> Command:
        return self._rng.choices(tuple(commands), tuple(commands.values()))[0]
