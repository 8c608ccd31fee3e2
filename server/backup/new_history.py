"""The start of a recovered cluster's history, in the database of the surviving node.

Only the records that change are written, a few entries at a time, so memory and disk space do not depend on the size of
the data. Each step is one transaction that leaves a valid replica, and a repeated call continues after it.
"""

import sqlite3
from typing import Final

from msgspec import DecodeError

from actors.snapshots.records import configuration_record, term_record
from kvstore.keyspace.ancestry import ANCESTORS, with_ancestor
from kvstore.keyspace.records import MESSAGE, TRANSIENT
from messages.ids import LogIndex, Term
from server.backup.ancestry import skipped_indexes
from server.backup.format import BackupError
from server.backup.record_changes import changes_of, content_of, names_with
from server.peers.identity import Identity
from storage import SqliteStorage

_ENTRIES_MAX: Final = 1000
"""Maximum number of entries per transaction. The storage returns fewer if they are large."""


def begin_history(storage: SqliteStorage, alone: Identity, term: Term, abandoned: str) -> None:
    """Replace the log with a snapshot of its result that has the new `term` and the configuration of `alone`.

    The snapshot's index is far beyond the log (see `server.backup.ancestry`). The client sessions are deleted, because
    they lack the requests whose entries were lost. The cluster `abandoned` becomes an ancestor, so its clients follow.

    All entries count as committed, so the node must have left its cluster. Raises BackupError, DiskFullError or
    StorageError.
    """
    assert alone.configuration is not None
    try:
        while storage.snapshot_index() < storage.last_index():
            _apply_some_entries(storage)
        changes: dict[str, str | None] = {
            name: None for prefix in TRANSIENT for name in names_with(storage.connection, {}, prefix)
        }
        ancestors = content_of(storage.connection, {}, ANCESTORS) or ""
    except (sqlite3.Error, ValueError, DecodeError) as error:
        raise BackupError(f"The data of node {alone.node} cannot be read: {error}.") from None
    if abandoned not in ancestors:  # an interrupted recovery may have added it
        changes[ANCESTORS] = with_ancestor(ancestors, abandoned)
    last = storage.last_index()
    changes.update((configuration_record(alone.configuration), term_record(LogIndex(last + 1), term)))
    storage.save_hard_state(term, alone.node)
    storage.advance_snapshot(LogIndex(last + skipped_indexes(alone.cluster)), term, (*changes.items(),))


def _apply_some_entries(storage: SqliteStorage) -> None:
    after = storage.snapshot_index()
    entries = storage.read(LogIndex(after + 1), _ENTRIES_MAX)
    changes, term, configuration = changes_of(entries, after, storage.term_at(after), storage.connection)
    if configuration is not None:
        changes.update((configuration_record(configuration),))
    stored = tuple(change for change in changes.items() if not change[0].startswith(MESSAGE))
    storage.advance_snapshot(LogIndex(after + len(entries)), term, stored)
