"""Generation of random commands on hashes that begin inline, outgrow that form, and begin again."""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final

from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from simulator.virtual.redis import scripts
from simulator.virtual.redis.workloads.random_commands import Command

INLINE_HASH_KEYS: Final = ("i0", "i1", "i2", "i3")
"""Two pairs, within which hashes are renamed and copied, so that the checker can judge each pair separately."""
_FIELDS: Final = ("f", "\0\xff", '":null', "}{\\")


class RandomInlineHashes:
    """Generates commands on a few hashes with binary and JSON-like fields; `text` returns unique values."""

    def __init__(self, rng: Random, text: Callable[[], str]) -> None:
        self._rng: Final = rng
        self._text: Final = text

    def commands(self) -> Sequence[Command]:
        """Return writes and then a read of one hash, as a pipeline or a transaction, or in a script that rolls back."""
        key, other = self._rng.sample(self._rng.choice((INLINE_HASH_KEYS[:2], INLINE_HASH_KEYS[2:])), 2)
        writes, read = [self._write(key) for _ in range(self._rng.randint(1, 2))], ("HGETALL", key)
        aborted = scripts.as_eval(scripts.together(scripts.ABORTED, writes))
        weights: dict[tuple[Command, ...], int] = {
            (*writes, read): 5,
            (("MULTI",), *writes, read, ("EXEC",)): 3,
            (aborted, self._write(key), read): 2,
            (("DEL", key), *writes): 3,
            (*writes[1:], ("RENAME", key, other), ("HGETALL", other)): 2,
            (("COPY", key, other, "REPLACE"), ("HGETALL", other)): 1,
        }
        return self._rng.choices(tuple(weights), tuple(weights.values()))[0]

    def _write(self, key: str) -> Command:
        (field, other), value = self._rng.sample(_FIELDS, 2), self._text().rstrip("x")
        many = (word for number in range(MEMBERS_MAX - self._rng.randrange(3)) for word in (str(number), ""))
        weights: dict[Command, int] = {
            ("HSET", key, field, value, other, value + field): 6,
            ("HDEL", key, field): 4,
            ("HINCRBY", key, "n", "1"): 2,
            ("HSET", key, field, value.ljust(BYTES_MAX - self._rng.randrange(50), "x")): 2,
            ("HSET", key, *many): 1,
        }
        return self._rng.choices(tuple(weights), tuple(weights.values()))[0]
