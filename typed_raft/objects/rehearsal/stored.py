"""The stored data of one object, and the calls that a trial makes on it."""

from collections.abc import Iterator
from itertools import islice
from typing import Final, Protocol

from protocol.objects import Found, MethodCall, Read
from typed_raft.objects.execution.state import State
from typed_raft.objects.versions.schema import Schema

_PAGE: Final = 100


class StoredObject(Protocol):
    """The keys of one object at one moment, by `Read.field`. All text is Latin-1."""

    def count(self, field: str) -> int | None:
        """Return the number of entries of a key, or None if it has another type than an object gives it."""

    def get(self, field: str, name: str) -> str | None:
        """Return an entry."""

    def entries(self, field: str) -> Iterator[tuple[str, str]]:
        """Yield the names and values of all entries."""


class Calls:
    """The calls of one object. Each value gets its own, so only one is in memory."""

    def __init__(self, schema: Schema, call: MethodCall, stored: StoredObject) -> None:
        self._schema, self._call, self.stored = schema, call, stored
        self._scans: Final[dict[str, Iterator[tuple[str, str]]]] = {}

    def state(self) -> State:
        """Begin a command."""
        return State(self._schema, self._call, self._read, {}, is_query=False)

    def _read(self, read: Read) -> Found:
        if (count := self.stored.count(read.field)) is None or read.cursor is None:
            return Found(count, {name: self.stored.get(read.field, name) for name in read.names})
        if not read.cursor:
            self._scans[read.field] = self.stored.entries(read.field)
        names = dict[str, str | None]((name, None) for name, _ in islice(self._scans[read.field], _PAGE))
        return Found(count, names, int(len(names) == _PAGE))
