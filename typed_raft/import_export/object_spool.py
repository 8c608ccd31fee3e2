"""A temporary file in which the keys of replicated objects wait, because a source has them in any order."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, NamedTuple

import msgspec

from kvstore.rdb.model import Item, Key, StreamState, Value
from server.backup.sorted_records import SortedRecords
from typed_raft.import_export.parts import chunks


class ObjectName(NamedTuple):
    """A replicated object: its database, and `object:CLASS:NAME`."""

    db: int
    key: str


class _Head(msgspec.Struct, array_like=True):
    name: str
    expires_at_ms: int | None
    type: str
    stream: StreamState | None


_HEAD: Final = msgspec.json.Decoder(_Head)
_CHUNK: Final = msgspec.json.Decoder(list[Item])


class ObjectSpool:
    """The keys of each object. Only the objects' names are in memory. Raises BackupError."""

    def __init__(self) -> None:
        self._stored: Final = SortedRecords()
        self._numbers: Final[defaultdict[ObjectName, list[int]]] = defaultdict(list)
        self._count = 0

    def add(self, owner: ObjectName, key: Key) -> None:
        """Read and store a key. Raises what reading its value raises."""
        self._count += 1
        number, value = self._count, key.value
        encoded = map(msgspec.json.encode, chunks(value.items))
        self._stored.put((b"%d/%012d" % (number, at), chunk) for at, chunk in enumerate(encoded))
        head = _Head(key.name, key.expires_at_ms, value.type, value.stream)
        self._stored.put([(b"%d" % number, msgspec.json.encode(head))])
        self._numbers[owner].append(number)

    def objects(self) -> list[ObjectName]:
        """Return the objects, ordered by database and name."""
        return sorted(self._numbers)

    def keys(self, owner: ObjectName) -> Iterator[Key]:
        """Yield an object's keys, whose items are read on demand."""
        for number in self._numbers[owner]:
            head = _HEAD.decode(self._stored.get(b"%d" % number) or b"")
            yield Key(owner.db, head.name, head.expires_at_ms, Value(head.type, self._items(number), head.stream))

    def _items(self, number: int) -> Iterator[Item]:
        for _, chunk in self._stored.under(b"%d/" % number):
            yield from _CHUNK.decode(chunk)
