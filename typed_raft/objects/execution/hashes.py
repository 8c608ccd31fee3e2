"""The hashes of an object during one call: the entries that were read, and those that are to be written."""

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final

import msgspec

from protocol.objects import NAME_SEPARATOR, Found, Read, Reader, Span, Write
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.versions.schema_record import Placement, stamped
from typed_raft.objects.versions.stored_values import load_entries
from util.latin1 import to_text

_MOVED_MIN: Final = 1000
_MOVED_SHARE: Final = 32
"""One call moves this many entries from a former dict to its Map, or one in this many if that is more.

Each call rewrites the rest, so the share keeps the total work in proportion to the size of the dict.
"""


class Hash:
    """One hash. Its names and values are Latin-1 text; `ahead` has entries that were read in advance."""

    def __init__(self, label: str, field: str, read: Reader, ahead: Found | None) -> None:
        self.field: Final = field
        self.changed: dict[str, str | None] = {}
        """The entries to write; None deletes one."""
        self.is_cleared = False
        self._label: Final = label
        self._reader: Final = read
        self._stored: dict[str, str | None] = {} if ahead is None or ahead.count is None else ahead.entries
        self._count: int | None = None

    def _read(self, names: tuple[str, ...] = (), cursor: int | Span | None = None, skipped: int = 0) -> Found:
        read = Read(self.field, names, cursor, skipped)
        found = Found(0, dict.fromkeys(names)) if self.is_cleared else self._reader(read)
        if found.count is None:
            raise ObjectError(f"The key of {self._label} {self.field or 'itself'} holds no hash: delete that key.")
        if not names:  # only then are expired entries left out
            self._count = found.count
        entries = found.entries
        if isinstance(cursor, Span):
            entries = {member.rpartition(NAME_SEPARATOR)[2]: value for member, value in entries.items()}
        self._stored.update(each for each in entries.items() if cursor is None or each[1] is not None)
        return found

    def get(self, name: str) -> str | None:
        """Return a stored value."""
        if name not in self._stored:
            self._read((name,))
        return self._stored[name]

    def first_stored(self, names: Sequence[str]) -> str | None:
        """Return the first of some names that has a stored value. It takes one read."""
        if unread := tuple(each for each in names if each not in self._stored):
            self._read(unread)
        return next((each for each in names if self.get(each) is not None), None)

    def current(self, read: Read) -> dict[str, str | None]:
        """Return the entries of a read, and all that the call has changed."""
        return self._reader(read).entries | self.changed

    def count(self, *, is_lenient: bool = False) -> int:
        """Return the number of stored entries. With `is_lenient`, a key of another type has none."""
        if self._count is None:
            if is_lenient:
                return self._reader(Read(self.field)).count or 0
            self._read()
        return self._count or 0

    def version(self) -> str:
        """Return the `Found.version` of the stored entries."""
        return self._read().version

    def page(self, cursor: int) -> tuple[list[str], int]:
        """Return the names from a position of the scan order on, and the next position; 0 at the end."""
        found = self._read(cursor=cursor)
        return list(found.entries), found.cursor

    def ordered(self, span: Span, skipped: int = 0) -> tuple[list[str], int]:
        """Return members of the hash's stored index, after the first `skipped` of the span, and its size."""
        found = self._read(cursor=span, skipped=skipped)
        return list(found.entries), found.cursor

    def names(self, check: Callable[[], None]) -> Iterator[str]:
        """Yield the stored names, and call `check` before each read."""
        cursor = 0
        while True:
            check()
            names, cursor = self.page(cursor)
            yield from names
            if not cursor:
                return

    def scan(self) -> Iterator[str]:
        """Yield the stored names, and keep none of their values."""
        cursor = 0
        while True:
            found = self._reader(Read(self.field, (), cursor))
            yield from found.entries
            if not (cursor := found.cursor):
                return

    def drop(self, name: str) -> None:
        """Delete an entry as if it had never been stored. Like `clear`, this only assigns attributes."""
        self.changed, self._stored = self.changed | {name: None}, self._stored | {name: None}

    def clear(self) -> None:
        """Delete all entries without reading them."""
        self.is_cleared, self._count, self._stored = True, 0, {}

    def has_changes(self) -> bool:
        """Return True if there is something to write."""
        return bool(self.changed) or self.is_cleared

    def write(self) -> Write | None:
        """Return the changes, if any."""
        return Write(self.field, self.changed, self.is_cleared) if self.changed or self.is_cleared else None


class HashWithBacklog(Hash):
    """The hash of a Map that was a dict. Entries that have not yet moved are still in the dict's plain entry.

    Each write moves some, so no call has to write them all. It must be taken before that of the plain fields.
    """

    def __init__(self, hash_: Hash, plain: Hash, placement: Placement) -> None:
        vars(self).update(vars(hash_))
        self._plain: Final = plain
        text = plain.get(placement.slot)
        self._stamp, self._backlog = ("", {}) if text is None else load_entries(placement, text)
        self._has_entry: Final = text is not None
        self.must_move = False

    def batch(self) -> list[str] | None:
        """Return the names that the next write moves; None if the dict is gone."""
        count = max(_MOVED_MIN, len(self._backlog) // _MOVED_SHARE)
        return [_latin1(key) for key in islice(self._backlog, count)] if self._has_entry else None

    def _from_backlog(self, name: str) -> str | None:
        value = self._backlog.get(to_text(name))
        return None if value is None else stamped(self._stamp, bytes(value)).decode("latin-1")

    def get(self, name: str) -> str | None:
        """Return a stored value."""
        return self._from_backlog(name) or super().get(name)

    def count(self, *, is_lenient: bool = False) -> int:
        """Return the number of stored entries."""
        return super().count(is_lenient=is_lenient) + len(self._backlog)

    def names(self, check: Callable[[], None]) -> Iterator[str]:
        """Yield the stored names, and call `check` before each read."""
        yield from self.unmoved()
        yield from super().names(check)

    def unmoved(self) -> Iterator[str]:
        """Yield the names that are still in the dict."""
        return map(_latin1, self._backlog)

    def clear(self) -> None:
        """Delete all entries without reading them."""
        super().clear()
        self._backlog = {}

    def has_changes(self) -> bool:
        """Return True if there is something to write."""
        return self.must_move or super().has_changes()

    def write(self) -> Write | None:
        """Return the changes and the moved entries, and note the rest of the dict as a change of the plain fields."""
        if self._has_entry and self.has_changes():
            for name in self.batch() or ():
                self.changed.setdefault(name, self._from_backlog(name))
            for name in list(self.changed):
                if self._backlog.pop(to_text(name), None) is not None and self.changed[name] is None:
                    del self.changed[name]
            rest = stamped(self._stamp, msgspec.json.encode(self._backlog)).decode("latin-1")
            self._plain.changed[self.field] = rest if self._backlog else None
        return super().write()


def _latin1(key: str) -> str:
    return key.encode().decode("latin-1")
