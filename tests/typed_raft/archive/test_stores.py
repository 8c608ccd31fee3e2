"""The archiver and its store: failed syncs, mixed copies, forbidden deletion, and the number of requests."""

import errno
import shutil
from dataclasses import replace

import pytest

from server.backup.format import BackupError
from tests.typed_raft.archive.memory_store import MemoryStore
from typed_raft.archive import archiver, local_store
from typed_raft.archive.archiver import WrongArchiveError
from typed_raft.archive.catalog import Catalog
from typed_raft.archive.headers import Headers
from typed_raft.archive.store import NameTakenError
from typed_raft.archive.times import AtIndex, AtTime
from typed_raft.command import main


def fail(*_, **__):
    raise OSError(errno.EIO, "Input/output error")


@pytest.mark.parametrize("also_fails", [None, "pathlib.Path.unlink", "pathlib.Path.hardlink_to"])
def test_archiver_continues_after_a_failed_sync_of_its_directory(rig, also_fails, monkeypatch) -> None:
    rig.node.run("SET", "a", "1")
    with monkeypatch.context() as patch:
        patch.setattr(local_store, "sync", fail)
        if also_fails:
            patch.setattr(also_fails, fail)
        rig.tick()
    last = rig.node.run("SET", "a", "2")
    rig.tick()
    assert rig.events()[-2:] == ["archive.write_failed", "archive.write_resumed"]
    assert rig.state() == rig.node.states[last]


def test_local_file_that_appears_during_a_write_is_not_replaced(tmp_path) -> None:
    with pytest.raises(NameTakenError), local_store.LocalStore(tmp_path).create("file", "the data"):
        (tmp_path / "file").write_text("other")
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("file", "other")]


@pytest.mark.parametrize("has_ids", [True, False])
def test_copy_of_two_archives_is_reported_and_restores_only_what_is_asked(rig, has_ids, tmp_path, capsys, monkeypatch):
    def archive_anew(writes: int, seconds: int) -> int:
        shutil.rmtree(rig.archive)
        rig.archive.mkdir()
        rig.restart()
        rig.tick()
        for _ in range(writes):
            last = rig.node.run("INCR", "count")
            rig.tick(seconds)
        shutil.copytree(rig.archive, tmp_path / "copy", dirs_exist_ok=True)
        return last

    if not has_ids:
        monkeypatch.setattr(archiver.secrets, "token_hex", lambda _: "")
    archive_anew(12, 60)
    newest = archive_anew(2, 1)
    shutil.copytree(tmp_path / "copy", rig.archive, dirs_exist_ok=True)
    assert main(["verify", str(rig.archive)]) == 1
    assert "do not belong with the others:\n  log-" in capsys.readouterr().out
    with pytest.raises(BackupError, match=f"mixes several archives.* end at --until {newest}, as of"):
        rig.state()
    assert rig.state(AtIndex(newest)) == rig.state(AtTime(rig.node.now_ms)) == rig.node.states[newest]
    assert "another archive" in rig.warnings[0]
    with pytest.raises(WrongArchiveError, match="mixes the files of several archives"):
        rig.restart()


@pytest.fixture
def bucket(rig) -> MemoryStore:
    """An empty remote store, to which the rig's archiver writes."""
    store = MemoryStore(rig.wall_clock)
    store.is_remote = True
    rig.options = replace(rig.options, store=store)
    rig.restart()
    rig.tick()
    return store


@pytest.mark.parametrize("rig", [{"base_every_s": 86_400}], indirect=True)
def test_idle_cluster_costs_few_requests_to_a_bucket(rig, bucket) -> None:
    for _ in range(3):
        bucket.requests.clear()
        for _ in range(360):
            rig.tick(10)
    assert bucket.requests.total() <= 80


@pytest.mark.parametrize("rig", [{"keep_s": 3600}], indirect=True)
def test_archive_works_in_a_bucket_that_forbids_deletion(rig, bucket) -> None:
    bucket.forbids_deletion = True
    for _ in range(100):
        last = rig.node.run("INCR", "count")
        rig.tick(200)
    catalog = Catalog(Headers(bucket))
    (whole,) = catalog.ranges()
    assert (catalog.problems, whole.first_index, whole.last_index) == ([], 1, last)
    assert len(whole.segments) < 50
    assert rig.events().count("archive.deletion_failed") == 1
    assert bucket.requests["delete"] <= bucket.requests["list"]
    bucket.forbids_deletion = False
    rig.tick(600)
    assert Catalog(Headers(bucket)).ranges()[0].first_index > 1
