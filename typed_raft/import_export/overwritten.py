"""The data that an undo has overwritten, collected from the archive's log by the undo's receipts."""

from collections.abc import Callable, Sequence
from itertools import count
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.records import FIELD_EXPIRIES, FUNCTIONS, KEY
from messages.snapshot import Change
from server.backup.export import Export
from server.backup.sorted_records import SortedRecords
from typed_raft.import_export.later_writes import WrittenKeys, key_of
from typed_raft.import_export.receipts import Receipt, receipts_among


class Overwritten:
    """Each key that an undo has written, as it was before the log entry of that write. Raises BackupError."""

    def __init__(self, undo: str) -> None:
        self._undo: Final = undo
        self.written: Final = WrittenKeys()
        self._copied: Final = WrittenKeys()
        """The keys of all receipts so far. Only the first counts, because a transaction may have been repeated."""
        self._stored: Final = SortedRecords()
        self._numbers: Final = count()

    def export(self) -> Export:
        """Return the data that was collected."""
        return Export(self._stored)

    def note(self, changes: Sequence[Change], before: Callable[[], SortedRecords]) -> None:
        """Take the changes of the next entry. `before` returns the records that precede it.

        Given the records that follow it instead, this collects what the undo has written.
        """
        for record, receipt in receipts_among(changes):
            if receipt.undo == self._undo:
                self._take(record, receipt, changes, before())

    def _take(self, record: str, receipt: Receipt, changes: Sequence[Change], before: SortedRecords) -> None:
        db, own_name = key_of(record)
        self.written.add(db, own_name)  # an interrupted undo may have left it
        generation = int(record.split("/")[1].partition(".")[2])
        changed = {key_of(name) for name, _ in changes if name.startswith(KEY)}
        for name in receipt.keys:
            if not self._copied.has(db, name):
                self._copied.add(db, name)
                self._copy(before, db, generation, name)
            if (db, name) in changed:
                self.written.add(db, name)
        if receipt.libraries and not self.written.libraries:
            self.written.libraries.update(receipt.libraries)
            self._stored.put(before.under(FUNCTIONS.encode()))

    def _copy(self, before: SortedRecords, db: int, generation: int, name: str) -> None:
        """Copy a key. Its collection gets a new ID, since a client may rename it to a key that is copied later."""
        content = before.get((records.prefix(db, generation) + name).encode("latin-1"))
        if content is None:
            return
        if records.has_member_records(content.decode("latin-1")):
            id_, tag = records.collection_id_of(content.decode()), f".{next(self._numbers)}"
            content += tag.encode()
            for each in (id_, FIELD_EXPIRIES + id_):
                old = f"{records.members_prefix(db, generation)}{each}/".encode()
                new = f"{records.members_prefix(db, 0)}{each}{tag}/".encode()
                self._stored.put((new + member[len(old) :], value) for member, value in before.under(old))
        self._stored.put([((records.prefix(db, 0) + name).encode("latin-1"), content)])
