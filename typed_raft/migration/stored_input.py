"""The input of an import from an archive or a backup."""

from collections.abc import Iterator
from typing import Final

from kvstore.rdb.model import Key, Library
from server.backup.export import Export
from typed_raft.migration.lock_keys import is_lock_key


class StoredInput:
    """Offers what `InputFile` does, but `size` and `position` count keys. `name` is for messages."""

    def __init__(self, export: Export, name: str, moment: str, cluster: str) -> None:
        self._export: Final = export
        self.name: Final = name
        self.cluster: Final = cluster
        self.origin: Final = f", up to entry {moment}"
        """The state that is imported, as the end of a sentence."""
        self.size: Final = export.count()

    @property
    def position(self) -> int:
        """The number of keys and libraries that the current pass has read."""
        return self._export.position

    def contents(self, pattern: str | None = None) -> Iterator[Key | Library]:
        """Start a pass over the keys and libraries, or over the keys that a glob selects."""
        return self._export.contents(pattern)

    def is_lock_key(self, key: Key) -> bool:
        """Return True if a key belongs to a `Lock`."""
        return is_lock_key(self._export, key.db, key.name)
