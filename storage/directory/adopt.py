"""Assigning a prepared data directory, such as a restored backup, to a replica."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from messages.ids import NodeId
from storage.database.connection import identity_of
from storage.directory.opening import connect_for_writing
from storage.errors import DamageError, StorageError
from storage.files.lock import Lock
from storage.schema import DATABASE, sync


def adopt(place: Path, to: Path, me: NodeId, members: tuple[NodeId, ...]) -> None:
    """Set the owner of the directory `place` to replica `me` and rename it to `to`. Raises StorageError or OSError.

    It is safe to repeat after a crash. The rest of the directory is verified when it is opened.
    """
    lock = Lock(place, f"replica {me}")
    try:
        with closing(connect_for_writing(place / DATABASE)) as connection:
            found = identity_of(connection)
            if found is None:
                raise DamageError.of(place, "its identity row is missing or corrupt")
            row = replace(found, replica=me, members=members).row()
            connection.execute("UPDATE identity SET replica = ?, members = ?, disk = ?, checksum = ?", row)
    except sqlite3.Error as error:
        raise StorageError(f"{place / DATABASE} cannot be used: {error}.") from None
    finally:
        lock.release()
    place.rename(to)
    sync(to.parent)
