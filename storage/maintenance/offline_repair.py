"""The repair of a stopped replica's database, for `node.py` and `recover`, which cannot repair it from memory."""

import sqlite3
from collections.abc import Collection, Iterator
from contextlib import closing
from pathlib import Path

from messages.consensus import RestoredChunk
from messages.ids import LogIndex, NodeId
from messages.kvstore.integrity import RecordsRead
from storage.errors import StorageError
from storage.maintenance.repair import RepairableStorage


def repair_stopped(directory: Path, *, me: NodeId, cluster: Collection[NodeId]) -> None:
    """Write a damaged database anew from its term, its vote, its snapshot and the later entries.

    Raises DamageError if one of those is damaged, and StorageError if the new database cannot be written.
    """
    with closing(RepairableStorage.open(directory, me=me, cluster=cluster, preloads=True)) as storage:
        repair_opened(storage, directory / me)


def repair_opened(storage: RepairableStorage, place: Path) -> None:
    """Do the same for an open storage in the directory `place`, which no replica uses."""

    def read_snapshot(index: LogIndex) -> Iterator[RecordsRead]:
        for part in storage.restored():
            if isinstance(part, RestoredChunk):
                yield RecordsRead(records=part.chunk.records, index=index, done=part.chunk.done)

    try:
        for is_waiting in storage.repair(read_snapshot) if storage.damage else ():
            if is_waiting:
                storage.sync()
    except (sqlite3.Error, OSError) as error:
        reason = str(error).rstrip(".")
        raise StorageError(f"{place} is damaged, and its repair failed: {reason}.") from None
