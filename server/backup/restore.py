"""Restore of a backup into a data directory, as a snapshot and an empty log for a node of a new cluster.

The data waits in `DIR/restored` until bootstrap has assigned the node's ID, and is then moved into place.
"""

from collections.abc import Iterable
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from messages.versions import FIRST
from server.backup.format import BackupError, Row
from server.backup.image import LogPosition
from storage import SqliteStorage, StorageError
from storage.database.connection import connect_read_only, state_of, version_of
from storage.directory.adopt import adopt
from storage.schema import PRIVATE, VERSION_OF_CLUSTERS

RESTORED: Final = "restored"
_PLACEHOLDER_ID: Final = NodeId("0000")
"""The node ID under which restored data is stored until bootstrap assigns the real one."""


def restore_into(directory: Path, last: LogPosition, rows: Iterable[Row], version: int) -> None:
    """Store `rows` as a snapshot at the entry `last`. Raises BackupError or StorageError.

    `version` is the data format version of the source. A node refuses to start from the directory until all data is
    durable.
    """
    with suppress(OSError):  # opening the storage reports the same error with a better message
        directory.mkdir(PRIVATE, parents=True, exist_ok=True)
    place, version = directory / RESTORED, max(version, VERSION_OF_CLUSTERS)
    with closing(SqliteStorage.open(place, me=_PLACEHOLDER_ID, cluster=(), version=version)) as storage:
        if storage.last_index():
            raise BackupError(f"{directory} already contains a restored backup; use a new directory.")
        records = ((name.decode("latin-1"), content.decode("latin-1")) for name, content in rows)
        storage.load_snapshot(last.index, last.term, records)


def restored_fingerprint(directory: Path) -> str:
    """Return a fingerprint of the restored data, equal for all restores of one backup; empty if nothing was restored.

    The nodes of a new cluster compare it, because nodes that were not restored could elect a leader without the data.
    Raises StorageError.
    """
    place = directory / RESTORED / _PLACEHOLDER_ID
    if not place.is_dir():
        return ""
    with closing(connect_read_only(place)) as connection:
        state = state_of(connection)
    if state is None or not state.snapshot_index:
        raise StorageError(f"{directory / RESTORED} is incomplete: restore the backup again.")
    return f"{state.snapshot_index}.{state.snapshot_term}.{state.records}.{state.records_checksum:x}"


def restored_version(directory: Path) -> int:
    """Return the data format version at which a cluster bootstrapped from `directory` starts. Raises StorageError."""
    place = directory / RESTORED / _PLACEHOLDER_ID
    if not place.is_dir():
        return FIRST
    with closing(connect_read_only(place)) as connection:
        return version_of(connection)


def adopt_restored(directory: Path, me: NodeId, members: Iterable[NodeId]) -> None:
    """Move restored data, if there is any, into place as the storage of node `me`. Raises StorageError."""
    place = directory / RESTORED / _PLACEHOLDER_ID
    if place.is_dir():
        adopt(place, directory / me, me, tuple(sorted({me, *members})))
        place.parent.rmdir()
