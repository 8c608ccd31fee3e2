"""The changes that log entries make to the records of a stored snapshot, computed without a store."""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Final

from msgspec import UNSET

from actors.snapshots.records import term_record
from kvstore.keyspace.bulk_deletions import unpack
from kvstore.keyspace.edits import apply_edit
from kvstore.keyspace.inline_collections import stored_changes
from kvstore.keyspace.records import EDIT, KEY
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.members import Configuration
from storage.database.rows import AS_BYTES, SHORTENED, long_record

CONTENT: Final = "SELECT content FROM records WHERE name = ?"
_NAMES_BETWEEN: Final = "SELECT name FROM records WHERE name >= ? AND name < ?"


def content_of(connection: sqlite3.Connection, changes: Mapping[str, str | None], name: str) -> str | None:
    """Read one record of the snapshot with `changes` applied. Its checksum is not verified."""
    if name in changes:
        return changes[name]
    row: tuple[bytes] | None = connection.execute(CONTENT, (name,)).fetchone()
    return None if row is None else bytes_of(row[0]).decode("latin-1")


def names_with(connection: sqlite3.Connection, changes: Mapping[str, str | None], prefix: str) -> Iterator[str]:
    """Yield the names of the records with a prefix, which ends in a slash, in the snapshot with `changes` applied."""
    for (stored,) in connection.execute(_NAMES_BETWEEN, (prefix, f"{prefix[:-1]}0")):  # "0" follows "/"
        name = stored.decode()
        if stored.endswith(SHORTENED):
            name = long_record(connection.execute(CONTENT, (name,)).fetchone()[0])[0].decode("latin-1")
        if name not in changes:
            yield name
    yield from (name for name, content in changes.items() if content is not None and name.startswith(prefix))


def changes_of(
    entries: Iterable[Entry], after: LogIndex, term: Term, connection: sqlite3.Connection
) -> tuple[dict[str, str | None], Term, Configuration | None]:
    """Return the record changes of `entries`, their last term, and the latest configuration among them.

    They follow the snapshot, which ends at index `after` in `term`. Raises ValueError or DecodeError if one is invalid.
    """
    changes: dict[str, str | None] = {}
    configuration = None
    for index, entry in enumerate(entries, after + 1):
        if entry.term > term:
            term = entry.term
            changes.update((term_record(LogIndex(index), term),))
        if entry.batch is not UNSET:
            logged = unpack(entry.batch.changes, partial(names_with, connection, changes))
            for name, content in stored_changes(logged, partial(content_of, connection, changes)):
                if content and content[0] == EDIT and name.startswith(KEY):
                    changes[name] = apply_edit(content_of(connection, changes, name), content)
                else:
                    changes[name] = content
        if isinstance(entry.configuration, Configuration):
            configuration = entry.configuration
    return changes, term, configuration


def bytes_of(content: bytes) -> bytes:
    """Convert stored content to one byte per character; long values are already stored in that form."""
    return content[len(AS_BYTES) :] if content.startswith(AS_BYTES) else content.decode().encode("latin-1")
