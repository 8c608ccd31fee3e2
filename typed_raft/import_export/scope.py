"""The keys that an import may touch."""

from collections.abc import Iterator
from itertools import groupby, islice
from operator import itemgetter
from typing import Final

from kvstore.execution.glob import matcher
from kvstore.keyspace.records import DATABASES
from typed_raft.import_export.parts import ITEMS_MAX
from typed_raft.import_export.stored_input import StoredInput

_NAMES_BYTES_MAX: Final = 1_000_000


class Scope:
    """The options that select keys, and the source if it is an archive or a backup."""

    def __init__(self, pattern: str | None = None, db: int | None = None, stored: StoredInput | None = None) -> None:
        self.pattern: Final = pattern
        self.stored: Final = stored
        self.databases: Final = range(DATABASES) if db is None else range(db, db + 1)
        self.has_libraries: Final = pattern is None and db is None
        self.is_revert: Final = stored is not None and stored.written is not None
        self._matches: Final = None if pattern is None else matcher(pattern)

    def selects(self, db: int, name: str) -> bool:
        """Return False for an ordinary key that the source has selected only because it is named like an object's."""
        is_written = self.stored is None or self.stored.is_written(db, name)
        return is_written and self.matches(name)

    def matches(self, name: str) -> bool:
        """Return True if `--match` allows this name."""
        return self._matches is None or bool(self._matches(name))

    def created_keys(self, now_ms: int) -> Iterator[tuple[int, list[str]]]:
        """For `--revert`, yield the written keys that the source lacks, in lists that fit a request."""
        for db, keys in groupby(self.stored.created_keys(now_ms) if self.stored else (), itemgetter(0)):
            while names := [name for _, name in islice(keys, ITEMS_MAX)]:
                step = max(1, _NAMES_BYTES_MAX // max(1, *map(len, names)))
                yield from ((db, names[start : start + step]) for start in range(0, len(names), step))
