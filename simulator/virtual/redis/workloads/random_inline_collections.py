"""Generation of random commands on sets, sorted sets and lists that begin inline, outgrow that form and begin again."""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final

from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from simulator.virtual.redis import scripts
from simulator.virtual.redis.workloads.random_commands import Command

_READS: Final = {"iu": ("SMEMBERS",), "iz": ("ZRANGE", "0", "-1", "WITHSCORES"), "il": ("LRANGE", "0", "-1")}
"""The command that reads a whole collection, by the prefix of the two keys of its type."""
INLINE_COLLECTION_KEYS: Final = tuple(prefix + number for prefix in _READS for number in "01")
_MEMBERS: Final = ("m", "\0", '":null', "}{\\")


def _turnover(key: str) -> list[Command]:
    """Return writes of more members than an inline collection has, which never make it larger by more than one."""
    numbers = map(str, range(MEMBERS_MAX + 1))
    match key[:2]:
        case "iu":
            return [("SREM", key, *_MEMBERS), *((verb, key, each) for each in numbers for verb in ("SADD", "SREM"))]
        case "iz":
            return [write for each in numbers for write in (("ZADD", key, each, each), ("ZPOPMIN", key))]
        case _:
            return [write for each in numbers for write in (("RPUSH", key, each), ("LPOP", key))]


class RandomInlineCollections:
    """Generates commands on a few collections with JSON-like members; `text` returns unique values."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        self._rng: Final = rng
        self._text: Final = text

    def commands(self) -> Sequence[Command]:
        """Return writes and then a read of one key, as a pipeline or a transaction, or in a script that rolls back."""
        prefix, (name, *options) = self._rng.choice(tuple(_READS.items()))
        key, other = self._rng.sample((f"{prefix}0", f"{prefix}1"), 2)
        writes, read = [self._write(key) for _ in range(self._rng.randint(1, 2))], (name, key, *options)
        aborted = scripts.as_eval(scripts.together(scripts.ABORTED, writes))
        weights: dict[tuple[Command, ...], int] = {
            (*writes, read): 5,
            (("MULTI",), *writes, read, ("EXEC",)): 3,
            (aborted, self._write(key), read): 2,
            (("DEL", key), *writes): 3,
            (*writes[1:], ("RENAME", key, other), (name, other, *options)): 2,
            (("MULTI",), *_turnover(key), *writes[1:], ("EXEC",), read): 1,
        }
        return self._rng.choices(tuple(weights), tuple(weights.values()))[0]

    def _write(self, key: str) -> Command:
        member, value = self._rng.choice(_MEMBERS), self._text().rstrip("x")
        weights: dict[tuple[str, ...], int] = {
            (member, value): 6,
            (): 3,
            (value.ljust(BYTES_MAX - self._rng.randrange(80), "x"),): 2,
            tuple(map(str, range(MEMBERS_MAX - self._rng.randrange(3)))): 1,
        }
        added = self._rng.choices(tuple(weights), tuple(weights.values()))[0]
        match key[:2]:
            case "iu":
                return ("SADD", key, *added) if added else ("SREM", key, member)
            case "iz":
                scored = (word for each in added for word in (str(self._rng.randint(-3, 12)), each))
                return ("ZADD", key, *scored) if added else ("ZPOPMIN", key)
            case _:
                return (self._rng.choice(("LPUSH", "RPUSH")), key, *added) if added else ("LPOP", key)
