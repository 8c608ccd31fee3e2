"""What the log says so far: the records of all keys, the terms of its entries; and what a snapshot lacks of it."""

from collections.abc import Iterable
from typing import Final

from msgspec import UNSET

from actors.snapshot import configuration_record, term_record, terms_in
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import MESSAGE
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.snapshot import Change, Record

GARBAGE_RECORDS_MIN: Final = 250
"""So many records that no client sees any more are removed from the disk with each snapshot, if there are as many."""

_FRAME_CHARACTERS: Final = 50
"""What a record needs besides its text, about."""


class AppliedState:
    """Owns the keyspace and the index last applied, and knows which records have changed since the last snapshot.

    Entries are only changes, so they are applied without knowing any command (Raft §7: each replica takes its own).
    """

    def __init__(self) -> None:
        self.keyspace: Final = Keyspace()
        self.last_applied = LogIndex(0)
        self.last_term = Term(0)
        self._begin_changes()

    def _begin_changes(self) -> None:
        self._saved_index = self.last_applied
        self._changed: dict[str, bool] = {}
        """Records by name, and whether there was one behind the last change."""
        self._changed_terms: list[Record] = []
        self._changed_members: tuple[Record, ...] = ()
        self.changed_bytes = 0

    @property
    def changed_entries(self) -> int:
        """So many entries were applied since the last snapshot."""
        return self.last_applied - self._saved_index

    @property
    def changed_records(self) -> int:
        """So many records have changed since then."""
        return len(self._changed)

    def apply(self, entry: Entry) -> None:
        """Apply the entry behind the last one."""
        index = self.last_applied = LogIndex(self.last_applied + 1)
        if entry.term > self.last_term:
            self.last_term = entry.term
            self._changed_terms.append(term_record(index, entry.term))
        if entry.configuration is not UNSET:
            self._changed_members = (configuration_record(entry.configuration),)
        if entry.batch is UNSET:
            return
        changes = entry.batch.changes
        self.keyspace.apply(changes)
        for name, content in changes:
            self._changed[name] = content is not None
            self.changed_bytes += len(name) + len(content or "") + _FRAME_CHARACTERS

    def take_changes(self) -> tuple[Change, ...]:
        """What makes the last snapshot one of all that was applied by now (Raft §7)."""
        content = self.keyspace.content
        changed = [
            (name, content(name) if is_there else None)
            for name, is_there in self._changed.items()
            if not name.startswith(MESSAGE)
        ]
        limit = max(GARBAGE_RECORDS_MIN, 2 * len(self._changed))  # or ever more would be left over, also in memory
        left_over = [(name, None) for name in self.keyspace.take_garbage(limit) if name not in self._changed]
        changes = (*self._changed_terms, *self._changed_members, *changed, *left_over)
        self._begin_changes()
        return changes

    # --- a snapshot that comes from elsewhere ------------------------------------------------------------------

    def add(self, records: Iterable[Record]) -> None:
        """Take in records of a snapshot, in the order of their names, before anything is applied."""
        records = tuple(records)
        self.keyspace.apply(records)
        self.last_term = max((self.last_term, *(term for _, term in terms_in(records))))

    def include(self, last_included: LogIndex) -> None:
        """That was all: the snapshot includes all entries up to `last_included`."""
        self.last_applied = last_included
        self._begin_changes()
