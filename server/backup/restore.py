"""A data directory made of a backup: a snapshot and an empty log, for a node of a cluster that is still to be founded.

It lies in `DIR/restored`, until the founding has given the node its name; from then on it is that node's own.
"""

from collections.abc import Iterable
from contextlib import closing, suppress
from itertools import islice
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from messages.snapshot import Record
from messages.versions import FIRST
from server.backup.format import BackupError, Row
from server.backup.image import LogPosition
from storage import SqliteStorage, StorageError
from storage.adopt import adopt
from storage.connection import connect_read_only, state_of, version_of
from storage.schema import PRIVATE, VERSION_OF_CLUSTERS

RESTORED: Final = "restored"
_PLACEHOLDER_ID: Final = NodeId("0000")
"""Under that name it waits."""

_BATCH_RECORDS: Final = 5_000
"""So many records are written with each transaction."""


def restore_into(directory: Path, last: LogPosition, rows: Iterable[Row], version: int) -> None:
    """Keep all that `rows` say, as it was behind the entry `last`. Raises BackupError, StorageError.

    `version` is that of the data directory that they come from.
    Until all of it is there and durable, nothing can be started with it.
    """
    with suppress(OSError):  # which the storage will meet, too, and explain
        directory.mkdir(PRIVATE, parents=True, exist_ok=True)
    found: list[Record] = []
    place, version = directory / RESTORED, max(version, VERSION_OF_CLUSTERS)
    with closing(SqliteStorage.open(place, me=_PLACEHOLDER_ID, cluster=(), version=version)) as storage:
        if storage.last_index():
            raise BackupError(f"{directory} has a backup already; name a new directory.")
        records = ((name.decode("latin-1"), content.decode("latin-1")) for name, content in rows)
        while some := tuple(islice(records, _BATCH_RECORDS)):
            storage.stage_records(len(found), some)
            storage.sync()
            found += some
        storage.save_hard_state(last.term, None)
        storage.install_snapshot(last.index, last.term, tuple(found))
        storage.sync()


def restored_fingerprint(directory: Path) -> str:
    """What waits there: the same words wherever the same backup was restored, and none where nothing was.

    Raises StorageError.
    """
    place = directory / RESTORED / _PLACEHOLDER_ID
    if not place.is_dir():
        return ""
    with closing(connect_read_only(place)) as connection:
        state = state_of(connection)
    if state is None or not state.snapshot_index:
        raise StorageError(f"{directory / RESTORED} is not whole: restore the backup again, into a new directory.")
    return f"{state.snapshot_index}.{state.snapshot_term}.{state.records}.{state.records_checksum:x}"


def restored_version(directory: Path) -> int:
    """At which version of the data a cluster begins with what waits there. Raises StorageError."""
    place = directory / RESTORED / _PLACEHOLDER_ID
    if not place.is_dir():
        return FIRST
    with closing(connect_read_only(place)) as connection:
        return version_of(connection)


def adopt_restored(directory: Path, me: NodeId, members: Iterable[NodeId]) -> None:
    """What waits there belongs to node `me` from now on, if there is anything. Raises StorageError."""
    place = directory / RESTORED / _PLACEHOLDER_ID
    if place.is_dir():
        adopt(place, directory / me, me, tuple(sorted({me, *members})))
        place.parent.rmdir()
