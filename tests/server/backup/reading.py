"""Helpers that read a backup's data as a node would serve it."""

from pathlib import Path

from kvstore.executor import BatchExecutor
from kvstore.store.state import AppliedState
from messages.kvstore.call import Call
from server.backup.format import BackupReader


def records_in(path: Path) -> AppliedState:
    records = AppliedState()
    with path.open("rb") as file:
        reader = BackupReader(file, path.name)
        rows = sorted((name.decode("latin-1"), content.decode("latin-1")) for name, content in reader.rows())
    records.add(rows)
    records.include(reader.head.index)
    return records


def ask(records: AppliedState, *words: str, db: int = 0) -> str:
    batch = BatchExecutor(records.keyspace, index=records.last_applied + 1, now_ms=0)
    return batch.execute(Call(db=db, protocol=2, arguments=words))
