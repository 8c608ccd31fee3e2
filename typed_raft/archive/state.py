"""The state that a restore rebuilds. It is kept in a temporary file, so its size does not matter for memory.

`restore` puts that file on the file system of the new directory, and `export` and `import` under `$TMPDIR`, or else
`/var/tmp`.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from actors.snapshots.records import term_record
from kvstore.keyspace import records
from kvstore.keyspace.bulk_deletions import unpack
from kvstore.keyspace.edits import apply_edits, base_of
from kvstore.keyspace.inline_collections import stored_changes
from kvstore.keyspace.records import EDIT, FIELD_EXPIRIES, KEY, MEMBER, STRING
from messages.ids import LogIndex, Term
from messages.snapshot import Change
from messages.versions import NEWEST
from protocol.resp.constants import DATABASES
from server.backup.format import BackupError, Head, Row
from server.backup.image import LogPosition, without_transient
from server.backup.sorted_records import SortedRecords
from typed_raft.archive.files import ArchivedEntry, Segment

BUFFER_BYTES: Final = 8_000_000
"""Approximate memory for changes that are not yet in the file. A record that changes often is written once for many."""

_CHANGE_BYTES: Final = 150
_KEY: Final = KEY.encode()
_MEMBER: Final = MEMBER.encode()
_FIELD_EXPIRIES: Final = FIELD_EXPIRIES.encode()


class RecoveredState:
    """The data of a base backup, and of the entries that were applied to it. Raises BackupError."""

    def __init__(self, head: Head, rows: Iterable[Row], source: object, scratch: Path | None = None) -> None:
        """Load the base backup that errors name as `source`. The file is in `scratch`, or else under `$TMPDIR`."""
        self.cluster: Final = head.cluster
        self.index, self.term, self.version = head.index, head.term, head.version
        self.moment = ""
        """The time of the state, as the end of a sentence."""
        self.segments: list[Segment] = []
        """The part of the archive's log that has this state."""
        _require(self.version, source)
        self._changes: Final[dict[str, str | None]] = {}
        self._edits: Final[dict[str, list[str]]] = {}
        """The edits that follow a content in `_changes`. They are applied together, as each copies the string."""
        self._buffered_bytes = 0
        self._stored: Final = SortedRecords(scratch)
        self._stored.put(without_transient(rows))

    @property
    def last(self) -> LogPosition:
        """The last applied entry."""
        return LogPosition(index=LogIndex(self.index), term=Term(self.term))

    def apply(self, entry: ArchivedEntry, source: object) -> None:
        """Apply the next entry, which is from the file that errors name as `source`."""
        _require(entry.version, source)
        self.index, self.version = self.index + 1, max(self.version, entry.version)
        if entry.term > self.term:
            self.term = entry.term
            self._change((term_record(self.last.index, self.last.term),))
        try:
            self._change(stored_changes(unpack(tuple(entry.changes), self._names_with), self._content))
        except (ValueError, IndexError) as error:
            raise BackupError(f"Entry {self.index} in {source} does not fit the base backup: {error}.") from None

    def records(self) -> SortedRecords:
        """Return all records, including those of flushed databases and deleted collections."""
        changes, stored = self._changes, self._stored
        for name, edits in self._edits.items():
            changes[name] = apply_edits(changes[name] or "", edits)
        ordered = ((name.encode("latin-1"), changes[name]) for name in sorted(changes))
        stored.put((name, content.encode("latin-1")) for name, content in ordered if content is not None)
        stored.delete(name.encode("latin-1") for name, content in changes.items() if content is None)
        changes.clear()
        self._edits.clear()
        self._buffered_bytes = 0
        return stored

    def rows(self) -> Iterator[Row]:
        """Yield the records without garbage, so that they do not depend on the base backup that was used.

        They are in name order, in which SQLite stores them fastest.
        """
        places = {b"%d.%d" % each for each in enumerate(self._generations())}
        collections: set[bytes] = set()
        for row in self.records().under():
            name, content = row
            if name.startswith(_KEY):
                place = name[len(_KEY) : name.index(b"/", len(_KEY))]
                if place not in places:
                    continue
                if records.has_member_records(content.decode("latin-1")):
                    collections.add(place + b"/" + content.rpartition(b":")[2])
            elif name.startswith(_MEMBER):
                _, place, collection, _ = name.split(b"/", 3)
                if place + b"/" + collection.removeprefix(_FIELD_EXPIRIES) not in collections:
                    continue
            yield row

    def expired_keys(self, now_ms: int) -> int:
        """Count the keys whose expiry time has passed."""
        stored = self.records()
        keys = (row for each in enumerate(self._generations()) for row in stored.under(records.prefix(*each).encode()))
        expiries = (content.split(b":", 2)[1] for _, content in keys)
        return sum(int(each) <= now_ms for each in expiries if each)

    def _generations(self) -> list[int]:
        return [int(self.records().get(records.generation_name(db).encode()) or 0) for db in range(DATABASES)]

    def _change(self, changes: Iterable[Change]) -> None:
        for name, content in changes:
            if content and content[0] == EDIT and name.startswith(KEY):
                self._edit(name, content)
            else:
                self._changes[name] = content
                self._edits.pop(name, None)
            self._buffered_bytes += _CHANGE_BYTES + len(name) + len(content or "")
        if self._buffered_bytes > BUFFER_BYTES:
            self.records()

    def _edit(self, name: str, edit: str) -> None:
        """Buffer an edit. Raises ValueError unless the record is its base."""
        if name not in self._changes:
            stored = self._stored.get(name.encode("latin-1")) or b""
            self._changes[name] = stored.decode("latin-1")
            self._buffered_bytes += min(len(stored), BUFFER_BYTES // 4)  # so that a few large strings fit
        edits = self._edits.setdefault(name, [])
        old = edits[-1] if edits else self._changes[name]
        if not old or old[0] not in (STRING, EDIT) or records.version_in(old) != base_of(edit):
            raise ValueError(f"the edit of version {base_of(edit)} of a string does not match the stored record")
        edits.append(edit)

    def _content(self, name: str) -> str | None:
        """Return a record, without the edits that are buffered for it."""
        if name in self._changes:
            return self._changes[name]
        stored = self._stored.get(name.encode("latin-1"))
        return None if stored is None else stored.decode("latin-1")

    def _names_with(self, prefix: str) -> Iterator[str]:
        return (name.decode("latin-1") for name, _ in self.records().under(prefix.encode("latin-1")))


def _require(version: int, source: object) -> None:
    if version > NEWEST:
        raise BackupError(f"{source} has data of version {version}; use a newer release.")
