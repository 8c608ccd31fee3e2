"""The reads of a watched query. The worker appends them to the reply, and the watch gives them to the change feed."""

from collections.abc import Mapping
from typing import Final

import msgspec

from protocol.objects import MAP_SEPARATOR, ORDER_SUFFIX, Found, Read, Reader, Span

SEPARATOR: Final = "\x1e"
"""The character between the JSON of a reply and the reads. JSON has control characters only as escapes."""

_CHARACTERS_MAX: Final = 2000
"""Maximum total length of the entries that are named. A query that reads more depends on their whole hashes."""


class QueryReads:
    """A reader that notes what one query reads. Of the entries in `ahead`, only those count that the query asks for."""

    def __init__(self, read: Reader, ahead: Mapping[str, Found]) -> None:
        self._read: Final = read
        self._ahead: Final = ahead
        self._names: Final[dict[str, dict[str, None]]] = {}
        self._whole: Final[set[str]] = set()
        self._characters = 0

    def __call__(self, read: Read) -> Found:
        """Read and note entries. A size, a page, a range and a key of another type depend on the whole key."""
        known, is_by_name = self._ahead.get(read.field), bool(read.names) and read.cursor is None
        if is_by_name and known is not None and all(name in known.entries for name in read.names):
            found = Found(known.count, {name: known.entries[name] for name in read.names})
        else:
            found = self._read(read)
        self._characters += sum(len(name) + 1 for name in read.names)
        if is_by_name and found.count is not None and self._characters <= _CHARACTERS_MAX:
            self._names.setdefault(read.field, {}).update(dict.fromkeys(read.names))
        else:
            self._whole.add(read.field)
        if isinstance(read.cursor, Span):
            self._whole.add(read.field + ORDER_SUFFIX)
        return found

    def encode(self) -> str:
        """Return the end of the reply: the separator, and the argument for the `READS` option of `CHANGES`."""
        reads = {field: list(names) for field, names in self._names.items()} | dict.fromkeys(sorted(self._whole))
        by_suffix = {field and MAP_SEPARATOR + field: names for field, names in reads.items()}
        return SEPARATOR + msgspec.json.encode(by_suffix).decode("latin-1")
