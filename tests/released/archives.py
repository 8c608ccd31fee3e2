"""The archives of earlier releases: how to unpack one, and the check of its data."""

import hashlib
import json
import tarfile
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from msgspec import UNSET

from kvstore.executor import BatchExecutor
from kvstore.store.state import AppliedState
from messages.consensus import RestoredChunk
from messages.ids import NodeId
from messages.kvstore.call import Call
from storage import SqliteStorage
from tests.protocol.resp.decoding import decode_all

CLUSTERS = sorted(Path(__file__).parent.glob("cluster_*.tar.xz"))
REPLICAS = sorted(Path(__file__).parent.glob("replica_*.tar.xz"))


def records_of_replica(directory: Path, me: NodeId, members: Iterable[NodeId]) -> AppliedState:
    records = AppliedState()
    with closing(SqliteStorage.open(directory, me=me, cluster=tuple(members), version=3)) as storage:
        for part in storage.restored():
            if isinstance(part, RestoredChunk):
                records.add(part.chunk.records)
                if part.chunk.done:
                    records.include(part.chunk.last_included_index)
            else:
                for index, entry in enumerate(part.entries, part.first):
                    if index > records.last_applied:
                        assert entry.write is None
                        assert entry.batch is UNSET or entry.batch.changes
                        records.apply(entry)
    return records


def unpack(archive: Path, scratch: Path) -> None:
    """Unpack the archive under `scratch`."""
    with tarfile.open(archive) as packed:
        packed.extractall(scratch)


def unpacked(archive: Path, scratch: Path) -> list[list[object]]:
    """Unpack the archive under `scratch`, and return the values that it should hold."""
    unpack(archive, scratch)
    values: list[list[object]] = json.loads((scratch / "values.json").read_text(encoding="utf-8"))
    assert len(values) > 3
    return values


def scripts(scratch: Path) -> list[str]:
    """Return the scripts that were loaded or run; older releases had none."""
    path = scratch / "scripts.json"
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else []


LOOKS = {
    "str": ("GET",),
    "dict": ("HGETALL",),
    "list": ("SMEMBERS",),
    "a list": ("LRANGE", "0", "-1"),
    "a zset": ("ZRANGE", "0", "-1", "WITHSCORES"),
    "a stream": ("XRANGE", "-", "+"),
}


def reply_to(batch: BatchExecutor, db: int, arguments: Iterable[str]) -> object:
    """Execute a command, and return its decoded RESP3 reply."""
    return decode_all(batch.execute(Call(db=db, protocol=3, arguments=tuple(arguments))))[0]


def held(batch: BatchExecutor, db: int, key: str, kind: str) -> object:
    """Return a key's value: a string, hash fields, set members, or list elements."""
    name, *options = LOOKS[kind]
    answer = reply_to(batch, db, (name, key, *options))
    return sorted(answer) if kind == "list" else answer


def holds(records: AppliedState, values: list[list[object]], scripts: list[str]) -> None:
    """Assert that the records hold exactly this data."""
    batch = BatchExecutor(records.keyspace, index=records.last_applied + 1, now_ms=0)
    for db, key, value, deadline, *named in values:
        kind = f"a {named[0]}" if named else type(value).__name__
        assert held(batch, db, key, kind) == value
        assert batch.execute(Call(db=db, protocol=2, arguments=("PEXPIRETIME", key))) == f":{deadline}\r\n"
    for text in scripts:
        known = ("SCRIPT", "EXISTS", hashlib.sha1(text.encode("latin-1"), usedforsecurity=False).hexdigest())
        assert batch.execute(Call(db=0, protocol=2, arguments=known)) == "*1\r\n:1\r\n"
    keys = sum(records.keyspace.database(db).count for db in range(16))
    assert keys == len(values)
