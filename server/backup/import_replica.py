"""Conversion of a simulator replica's data (`node.py` with `RAFT_DATA`) to records of the Redis store."""

from collections.abc import Iterable, Iterator
from typing import Final

from actors.key_values import KeyValues
from actors.snapshots.records import Image, term_record
from kvstore.keyspace.records import STRING, prefix
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.snapshot import Record
from server.backup.format import Row
from storage.database.rows import State

_VERSION: Final = 3
"""The oldest data format version that can hold Redis string keys."""


def convert_replica(
    records: Iterable[Record], state: State, entries: Iterable[Entry]
) -> tuple[int, Term, Iterator[Row]]:
    """Return the data format version, the last term, and all keys as strings of database 0.

    Retried writes are deduplicated, and all data is held in memory, both as in the replica itself.
    """
    held = KeyValues(state.snapshot_index, Image(records))
    term = state.snapshot_term
    for entry in entries:
        held.apply(entry)
        term = entry.term
    return _VERSION, term, _rows(held, term)


def _rows(held: KeyValues, term: Term) -> Iterator[Row]:
    name, content = term_record(LogIndex(1), term)
    yield name.encode(), content.encode()
    key_prefix = prefix(0, 0).encode()
    before = f"{STRING}{held.last_applied}::".encode()
    for key, value in held.values.items():
        yield key_prefix + key.encode("utf-8", "surrogatepass"), before + value.encode("utf-8", "surrogatepass")
