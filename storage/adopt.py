"""A data directory that was made for nobody yet, and becomes that of a replica."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from messages.ids import NodeId
from storage.connection import identity_of
from storage.errors import DamageError, StorageError
from storage.lock import Lock
from storage.opening import connect_for_writing
from storage.schema import DATABASE, sync


def adopt(place: Path, to: Path, me: NodeId, members: tuple[NodeId, ...]) -> None:
    """Give it to replica `me` of a cluster, under another name; raises StorageError, OSError.

    After a crash in between, it can be done again. All else in it is looked at when it is opened.
    """
    lock = Lock(place, me)
    try:
        with closing(connect_for_writing(place / DATABASE)) as connection:
            found = identity_of(connection)
            if found is None:
                raise DamageError.of(place, "it does not say whose it is")
            row = replace(found, replica=me, members=members).row()
            connection.execute("UPDATE identity SET replica = ?, members = ?, disk = ?, checksum = ?", row)
    except sqlite3.Error as error:
        raise StorageError(f"{place / DATABASE} cannot be used: {error}.") from None
    finally:
        lock.release()
    place.rename(to)
    sync(to.parent)
