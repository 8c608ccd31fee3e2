"""The versions of watched keys that do not exist, so that `EXEC` notices a key that was created and deleted again."""

from collections import OrderedDict
from collections.abc import Iterable
from typing import Final

from kvstore.keyspace.records import KEY, database_of
from messages.snapshot import Change

BYTES_MAX: Final = 16_000_000
ENTRY_BYTES: Final = 200
"""Estimated memory use of one entry, in addition to its key."""


class MissingKeys:
    """A leader's table of the keys that were missing at a `WATCH`, and have not been created since.

    A missing key has no record, and so no version. This table gives it one, and forgets it when the key is created.
    A key without an entry counts as changed. So it is safe that the table is not replicated, and that it drops its
    least recently watched keys: either can only abort a transaction.
    """

    def __init__(self) -> None:
        self.versions: Final[OrderedDict[tuple[int, str], str]] = OrderedDict()
        """The version of each (database, key) pair, least recently watched first."""
        self._bytes = 0
        self._count = 0

    def watch(self, db: int, key: str, index: int) -> str:
        """Return the version of a missing key. The next log `index` keeps it distinct from those of other leaders."""
        if (version := self.versions.get((db, key))) is not None:
            self.versions.move_to_end((db, key))
            return version
        self._count += 1
        version = self.versions[db, key] = f"0.{index}.{self._count}"
        self._bytes += len(key) + ENTRY_BYTES
        while self._bytes > BYTES_MAX:
            self._forget(*next(iter(self.versions)))
        return version

    def note_writes(self, changes: Iterable[Change]) -> None:
        """Forget the keys that these changes create."""
        for name, content in changes:
            if content is not None and name.startswith(KEY):
                self._forget(database_of(name), name.split("/", 2)[2])

    def _forget(self, db: int, key: str) -> None:
        if self.versions.pop((db, key), None) is not None:
            self._bytes -= len(key) + ENTRY_BYTES
