"""On a slow disk, writes do not wait for the syncs that only return disk space."""

from contextlib import closing

import pytest

from server.monitoring import monitored_storage
from server.monitoring.monitored_storage import QUIET_S, TimedStorage
from tests.actors.samples import ME, index, put


@pytest.mark.parametrize(("sync_s", "pause_s", "reclaims"), [(0, 0, True), (5, 1, False), (5, QUIET_S, True)])
def test_space_is_reclaimed_on_a_slow_disk_only_when_writes_pause(tmp_path, monkeypatch, sync_s, pause_s, reclaims):
    elapsed = []
    monkeypatch.setattr(monitored_storage, "now", lambda: sum(elapsed))
    with closing(TimedStorage.open(tmp_path, me=ME, cluster=())) as storage:
        storage.append((put(1, "large", value="v" * 3_000_000),))
        storage.sync()
        storage._transactions.on_commit = lambda _: elapsed.append(sync_s)
        storage.truncate(index(0))
        storage.sync()
        elapsed.append(pause_s)
        assert storage.reclaim_space() == reclaims


@pytest.mark.parametrize(("sync_s", "commits"), [(0.01, 1), (0.35, 0)])
def test_scrub_commits_nothing_on_a_slow_and_busy_disk(tmp_path, monkeypatch, sync_s, commits):
    monkeypatch.setattr(monitored_storage, "now", lambda: 0.0)
    with closing(TimedStorage.open(tmp_path, me=ME, cluster=())) as storage:
        storage._waits_s, before = (sync_s,), storage.commits
        list(storage.scrub())
        assert (storage.commits - before, storage.damage) == (commits, "")
