"""The writes in an archive's log after the state that is imported. All functions raise BackupError."""

from collections.abc import Iterable, Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.records import GENERATION, KEY
from messages.snapshot import Change
from protocol.objects import object_of
from server.backup.sorted_records import SortedRecords


class WrittenKeys:
    """The keys and libraries that an undo has written. The keys are in a temporary file."""

    def __init__(self) -> None:
        self.libraries: Final[set[str]] = set()
        self._objects: Final[set[tuple[int, str]]] = set()
        self._stored: Final = SortedRecords()

    def add(self, db: int, name: str) -> None:
        """Add a key."""
        self._stored.put([(_record_of(db, name), b"")])
        if owner := object_of(name):
            self._objects.add((db, owner))

    def keys(self) -> Iterator[tuple[int, str]]:
        """Yield the keys, with those of each database together."""
        return (key_of(record.decode("latin-1")) for record, _ in self._stored.under())

    def has(self, db: int, name: str) -> bool:
        """Return True if this key was written."""
        return self._stored.get(_record_of(db, name)) is not None

    def selects(self, db: int, name: str) -> bool:
        """Return True if this key was written, or another of its object."""
        return self.has(db, name) or (db, object_of(name)) in self._objects


def ephemeral_keys(changes: Iterable[Change]) -> set[tuple[int, str]]:
    """Return the keys that these changes write, and that are ephemeral after them."""
    found: set[tuple[int, str]] = set()
    for name, content in changes:
        if name.startswith(GENERATION):
            found = {each for each in found if name != records.generation_name(each[0])}
        elif name.startswith(KEY) and content is not None and records.is_ephemeral(content):
            found.add(key_of(name))
        elif name.startswith(KEY) and found:
            found.discard(key_of(name))
    return found


def key_of(record: str) -> tuple[int, str]:
    """Return the database and the key in the name of a key's record."""
    return records.database_of(record), record.split("/", 2)[2]


def _record_of(db: int, name: str) -> bytes:
    return (records.prefix(db, 0) + name).encode("latin-1")
