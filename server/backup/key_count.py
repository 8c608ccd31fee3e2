"""How many keys there are among records, as clients count them: not their fields, scripts, or what is left over."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from kvstore.keyspace.records import GENERATION, KEY
from server.backup.format import Row

_KEY: Final = KEY.encode()
_GENERATION: Final = GENERATION.encode()


class KeyCounter:
    """Counts as records pass, in whatever order; `count` holds once all have."""

    def __init__(self) -> None:
        self._counts: Final[Counter[bytes]] = Counter()
        """By database and generation, as `3.0`."""
        self._generations: Final[dict[bytes, bytes]] = {}

    def among(self, rows: Iterable[Row]) -> Iterator[Row]:
        """The same rows."""
        for name, content in rows:
            if name.startswith(_KEY):
                self._counts[name[len(_KEY) : name.index(b"/", len(_KEY))]] += 1
            elif name.startswith(_GENERATION):
                self._generations[name.removeprefix(_GENERATION)] = content
            yield name, content

    def __str__(self) -> str:
        """`1 key`, `2,000 keys`."""
        return f"{self.count:,} key{'' if self.count == 1 else 's'}"

    @property
    def count(self) -> int:
        """Those of a former generation are gone for clients."""
        places = (place.partition(b".") for place in self._counts)
        return sum(
            self._counts[b"%b.%b" % (db, generation)]
            for db, _, generation in places
            if self._generations.get(db, b"0") == generation
        )
