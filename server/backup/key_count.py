"""Counting of client-visible keys in a stream of records, which also has collection members, scripts and garbage."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from kvstore.keyspace.records import GENERATION, KEY
from server.backup.format import Row

_KEY: Final = KEY.encode()
_GENERATION: Final = GENERATION.encode()


class KeyCounter:
    """Counts keys in records that arrive in any order. `count` is valid once all records have passed."""

    def __init__(self) -> None:
        self._counts: Final[Counter[bytes]] = Counter()
        """Key counts by database and generation, such as `3.0`."""
        self._generations: Final[dict[bytes, bytes]] = {}

    def among(self, rows: Iterable[Row]) -> Iterator[Row]:
        """Yield `rows` unchanged, counting the keys among them."""
        for name, content in rows:
            if name.startswith(_KEY):
                self._counts[name[len(_KEY) : name.index(b"/", len(_KEY))]] += 1
            elif name.startswith(_GENERATION):
                self._generations[name.removeprefix(_GENERATION)] = content
            yield name, content

    def __str__(self) -> str:
        """Format the count as `1 key` or `2,000 keys`."""
        return f"{self.count:,} key{'' if self.count == 1 else 's'}"

    @property
    def count(self) -> int:
        """The number of live keys. Keys of a database's earlier generation were flushed, and do not count."""
        places = (place.partition(b".") for place in self._counts)
        return sum(
            self._counts[b"%b.%b" % (db, generation)]
            for db, _, generation in places
            if self._generations.get(db, b"0") == generation
        )
