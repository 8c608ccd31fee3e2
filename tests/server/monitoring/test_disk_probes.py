"""A failed test write or measurement of the disk is reported until one succeeds."""

import errno
import os
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from protocol.health.report import State
from protocol.health.stop_verdict import stop_obstacles
from server.monitoring import monitored_storage
from server.monitoring.disk_usage import DiskUsage
from storage.files import disk_space
from storage.files.lock import Lock
from tests.actors.samples import put
from tests.server.monitoring.views import health_of, member


@pytest.mark.parametrize("code", [errno.EIO, errno.EROFS, errno.ENOSPC, errno.EDQUOT])
def test_failed_test_write_is_reported_until_one_succeeds(code, tmp_path, monkeypatch) -> None:
    def fail(_) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(monitored_storage, "IDLE_S", 0)
    monkeypatch.setattr(monitored_storage, "SUSPECT_S", 0)
    with closing(monitored_storage.TimedStorage.open(tmp_path, me="0001", cluster=())) as storage:
        with monkeypatch.context() as patch:
            patch.setattr(Lock, "sync", fail)
            storage.check()
        storage.sync()  # it writes nothing, and so proves nothing
        is_full = code in {errno.ENOSPC, errno.EDQUOT}
        assert (storage.is_full, storage.disk_error) == (is_full, "" if is_full else os.strerror(code).lower())
        storage.check()
        assert (storage.is_full, storage.disk_error) == (False, "")


def test_one_failed_disk_blocks_the_wait_and_two_are_an_outage() -> None:
    failed = [member(number, State.DISK_FAILED) for number in (2, 3)]
    assert "disk of node 0002 has failed" in stop_obstacles(health_of(failed[0]))[0]
    assert not health_of(*failed).available


def test_failed_measurement_is_reported_in_place_of_its_outdated_values(tmp_path) -> None:
    space = DiskUsage(tmp_path / "data")
    (problem,) = health_of(member(2, usage={"disk_usage_error": space.error, "disk_free_bytes": 0})).problems
    assert problem.text == "Node 0002 cannot measure its disk space: no such file or directory."
    (tmp_path / "data").mkdir()
    space.measure()
    assert not space.error


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
@pytest.mark.parametrize(
    ("change", "blocks"),
    [
        ({}, 5904),
        ({"free": 4096}, 0),
        ({"user": 1000}, 0),
        ({"map": "0 1000 1"}, 0),
        ({"mount": "nfs4 host:/ rw"}, 0),
        ({"mount": "ext4 /dev/sdb rw,resuid=65534"}, 0),
        ({"cluster": 2}, 1808),
        ({"cluster": 16}, 0),
    ],
    ids=[
        *("root", "full for root too", "other user", "rootless container", "NFS", "reserved for another user"),
        *("bigalloc", "full with bigalloc"),
    ],
)
def test_reserved_blocks_count_only_if_the_process_can_write_them(change, blocks, tmp_path, monkeypatch) -> None:
    facts = {"free": 10_000, "user": 0, "map": " 0  0 4294967295", "mount": "ext4 /dev/sdb rw"} | change
    status = SimpleNamespace(f_blocks=10**6, f_bfree=facts["free"], f_bavail=0, f_frsize=4096)
    (tmp_path / "map").write_text(facts["map"])
    monkeypatch.setattr(disk_space, "_UID_MAP", tmp_path / "map")
    device = f"{os.major(tmp_path.stat().st_dev)}:{os.minor(tmp_path.stat().st_dev)}"
    mounts = f"2 1 1{device} / / rw - ext4 /dev/sda rw\n3 2 {device} / /data rw shared:1 - {facts['mount']}\n"
    (tmp_path / "mounts").write_text(mounts)
    monkeypatch.setattr(disk_space, "_MOUNTS", tmp_path / "mounts")
    monkeypatch.setattr(os, "geteuid", lambda: facts["user"])
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    folder = SimpleNamespace(st_dev=tmp_path.stat().st_dev, st_size=4096, st_blocks=8 * facts.get("cluster", 1))
    stat = type(tmp_path).stat
    monkeypatch.setattr(type(tmp_path), "stat", lambda path, **rest: folder if path == tmp_path else stat(path, **rest))
    space = DiskUsage(tmp_path)
    assert (space.free_bytes, space.reserved_bytes) == (0, 4096 * blocks)


def test_each_checkpoint_reports_the_pages_that_compaction_has_freed(tmp_path) -> None:
    with closing(monitored_storage.TimedStorage.open(tmp_path, me="0001", cluster=())) as storage:
        reported = []
        storage.watch_files([], lambda _: None)
        storage.on_checkpoint = lambda: reported.append(storage.unused_bytes)
        storage.append((put(0, "key", value="v" * 100_000),) * 50)
        storage.sync()
        assert reported == [0]
        storage.save_snapshot(50, (), 51)
        storage.sync()
        while storage.reclaim_space():
            pass
        assert reported[-1] == pytest.approx(1_000_000, rel=0.1)
