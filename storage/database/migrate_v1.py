"""Reading and migrating schema version 1, which had no snapshots.

A directory is verified, and then migrated in one transaction, so a crash leaves it in either version. Its first
snapshot needs as much free space as the old log. The file reuses free pages but does not shrink, because version 1 did
not enable `auto_vacuum`. To compact it, stop the replica, run `typed-raft audit check DIR`, and then:

    sqlite3 DIR/0001/raft.sqlite 'PRAGMA auto_vacuum = INCREMENTAL; VACUUM'
"""

import sqlite3
from dataclasses import replace
from typing import Final, TypeAlias

from messages.ids import LogIndex, NodeId, Term
from storage.database.rows import INITIAL_STATE, State, checksum_of, disks_from, text_of
from storage.schema import RECORDS, STATE, VERSION

VERSION_1: Final = 1

_StateRow: TypeAlias = tuple[int, bytes | None, int, int, int, bytes, int]


def state_of(connection: sqlite3.Connection) -> State | None:
    """Return the state row of a version 1 database, or None if it is missing or corrupt."""
    row: _StateRow | None = connection.execute(
        "SELECT term, voted_for, first_index, last_index, transactions, disks, checksum FROM state"
    ).fetchone()
    return None if row is None else _state_from(row)


def _state_from(row: _StateRow) -> State | None:
    term, voted_for, first_index, last_index, transactions, disks, checksum = row
    vote = None if voted_for is None else NodeId(text_of(voted_for))
    known = disks_from(disks)
    values = (term, vote or "-", first_index, last_index, transactions, text_of(disks))
    if checksum_of(*values) != checksum or known is None:
        return None
    return replace(
        INITIAL_STATE,
        term=Term(term),
        voted_for=vote,
        first_index=LogIndex(first_index),
        last_index=LogIndex(last_index),
        transactions=transactions,
        disks=known,
    )


def migrate(connection: sqlite3.Connection) -> None:
    """Upgrade a verified version 1 database to the current schema, in one transaction. Raises sqlite3.Error.

    The file reuses free pages but never shrinks, because auto-vacuum must be enabled before the first table exists.
    """
    connection.execute("BEGIN IMMEDIATE")
    state = state_of(connection)
    assert state is not None, "a row that was just verified is missing from the locked database"
    connection.execute("DROP TABLE state")
    connection.execute(STATE)
    connection.execute(RECORDS)
    insert_state(connection, replace(state, transactions=state.transactions + 1))
    connection.execute(f"PRAGMA user_version = {VERSION}")
    connection.execute("COMMIT")


def insert_state(connection: sqlite3.Connection, state: State) -> None:
    """Insert `state` as the only row of a new `state` table of the current schema."""
    connection.execute("INSERT INTO state VALUES (1, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", state.row())
