"""The stored snapshot keeps up with a replica that takes several snapshots per update."""

import pytest

from actors.settings import Settings
from actors.snapshots import store as snapshots
from actors.snapshots.store import Snapshots
from actors.storage import MemoryStorage
from messages.log_store import SaveSnapshot
from tests.actors.probes import AuditProbe
from tests.actors.samples import index, put


def test_the_backlog_of_snapshot_changes_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshots, "BACKLOG_BYTES_MAX", 50_000)
    storage = MemoryStorage()
    stored = Snapshots(audit=AuditProbe().log, storage=storage, settings=Settings(snapshot_bytes=10_000))
    for number in range(1, 101):
        storage.append((put(1, str(number)),))
        stored.save(SaveSnapshot(last_included_index=index(number), changes=((f"v/{number}", "v" * 10_000),)))
        if number % 4 == 0:
            stored.move_on()
            assert 0 < number - storage.snapshot_index() <= 5
