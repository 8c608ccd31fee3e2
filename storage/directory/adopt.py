"""Assigning a prepared data directory, such as a restored backup, to a replica."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from msgspec import structs

from messages.ids import LogIndex, NodeId
from storage.database.connection import identity_of, state_of
from storage.directory.opening import connect_for_writing
from storage.directory.transactions import UPDATE_STATE
from storage.errors import DamageError, StorageError
from storage.files.lock import Lock
from storage.schema import DATABASE, sync


def adopt(place: Path, to: Path, me: NodeId, members: tuple[NodeId, ...], skipped: int) -> None:
    """Set the owner of the directory `place` to replica `me` and rename it to `to`. Raises StorageError or OSError.

    The directory has a snapshot and no log. The snapshot's index is raised by `skipped`, together with the change of
    the owner, so this is safe to repeat after a crash. The rest of the directory is verified when it is opened.
    """
    lock = Lock(place, f"replica {me}")
    try:
        with closing(connect_for_writing(place / DATABASE)) as connection:
            found, state = identity_of(connection), state_of(connection)
            if found is None or state is None:
                raise DamageError.of(place, "its identity or its log state is missing or corrupt")
            connection.execute("BEGIN IMMEDIATE")
            if found.replica != me:
                index = LogIndex(state.snapshot_index + skipped)
                state = structs.replace(state, first_index=index + 1, last_index=index, snapshot_index=index)
                connection.execute(UPDATE_STATE, state.row())
            row = replace(found, replica=me, members=members).row()
            connection.execute("UPDATE identity SET replica = ?, members = ?, disk = ?, checksum = ?", row)
            connection.execute("COMMIT")
    except sqlite3.Error as error:
        raise StorageError(f"{place / DATABASE} cannot be used: {error}.") from None
    finally:
        lock.release()
    place.rename(to)
    sync(to.parent)
