"""Data files that are deleted, moved or replaced while a node runs."""

import math
import os
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

import pytest
import redis

from actors.ports import DiskFullError
from server.backup.format import BackupReader
from server.monitoring import monitored_storage
from server.monitoring.monitored_storage import TimedStorage
from storage.schema import ACKNOWLEDGED, DATABASE, WAL
from tests.harness.nodes import Nodes, until
from typed_raft.cli import backup, status

ME = "0001"


@pytest.fixture
def watched(tmp_path, monkeypatch):
    """Yield a storage in `data/0001` that has synced and checkpointed, and its log."""
    monkeypatch.setattr(monitored_storage, "FILES_CHECKED_S", 0.0)
    log = []
    with closing(TimedStorage.open(tmp_path / "data", me=ME, cluster=())) as storage:
        (tmp_path / "data" / "node.json").touch()
        storage.watch_files([tmp_path / "data" / "node.json"], log.append)
        shutil.copytree(tmp_path / "data", tmp_path / "old")
        for term in (1, 2):
            storage._transactions.checkpoint()
            storage.save_hard_state(term, None)
            storage.sync()
        yield storage, log


def replace_by_copy(path: Path) -> None:
    Path(shutil.copy(path, path.with_name("copy"))).replace(path)


LOSSES = {
    "directory deleted": lambda root: shutil.rmtree(root / "data"),
    "directory moved": lambda root: (root / "data").rename(root / "moved"),
    "directory swapped": lambda root: ((root / "data").rename(root / "moved"), (root / "old").rename(root / "data")),
    "database deleted": lambda root: (root / "data" / ME / DATABASE).unlink(),
    "database replaced": lambda root: replace_by_copy(root / "data" / ME / DATABASE),
    "database overwritten": lambda root: shutil.copyfile(root / "old" / ME / DATABASE, root / "data" / ME / DATABASE),
    "database emptied": lambda root: os.truncate(root / "data" / ME / DATABASE, 0),
    "log deleted": lambda root: (root / "data" / ME / WAL).unlink(),
    "log emptied": lambda root: os.truncate(root / "data" / ME / WAL, 0),
    "watermark deleted": lambda root: (root / "data" / ME / ACKNOWLEDGED).unlink(),
    "identity deleted": lambda root: (root / "data" / "node.json").unlink(),
}


@pytest.mark.parametrize("loss", LOSSES)
def test_no_write_becomes_durable_after_a_file_is_lost(watched, tmp_path, loss) -> None:
    storage, log = watched
    LOSSES[loss](tmp_path)
    storage.save_hard_state(3, None)
    for _ in range(2):
        with pytest.raises(DiskFullError, match=str(tmp_path)):
            storage.sync()
    assert not storage.reclaim_space()
    assert [(each.level, each.event) for each in log] == [("critical", "storage.lost")]


def test_writes_resume_when_a_moved_directory_is_back(watched, tmp_path) -> None:
    storage, log = watched
    (tmp_path / "data").rename(tmp_path / "moved")
    storage.reclaim_space()
    (tmp_path / "moved").rename(tmp_path / "data")
    storage.save_hard_state(3, None)
    storage.sync()
    assert [each.event for each in log] == ["storage.lost", "storage.found"]


def test_touching_or_copying_the_files_is_no_loss(watched, tmp_path) -> None:
    storage, log = watched
    for path in (tmp_path / "data" / ME).iterdir():
        path.touch()
        path.chmod(0o640)
        os.link(path, tmp_path / path.name)
    storage.save_hard_state(3, None)
    storage.sync()
    assert log == []


@pytest.mark.parametrize("seed", range(5))
def test_checkpoints_by_another_program_are_no_loss_but_an_older_database_is(watched, tmp_path, monkeypatch, seed):
    (storage, log), random = watched, Random(seed)
    database = tmp_path / "data" / ME / DATABASE
    for term in range(3, 40):
        monkeypatch.setattr(monitored_storage, "FILES_CHECKED_S", random.choice((0.0, math.inf)))
        storage.save_hard_state(term, None)
        storage.sync()
        if random.random() < 0.2:
            storage._transactions.checkpoint()
        if random.random() < 0.5 or term in {30, 39}:
            with closing(sqlite3.connect(database)) as other:
                other.execute(f"PRAGMA wal_checkpoint({random.choice(('PASSIVE', 'RESTART', 'TRUNCATE'))})")
        if term == 30:
            older = database.read_bytes()
    storage.reclaim_space()
    assert log == []
    storage.save_hard_state(40, None)
    storage.sync()
    database.write_bytes(older)
    storage._transactions.checkpoint()
    storage.reclaim_space()
    assert storage.loss == f"{database} was overwritten by another program"


def names_in(file: Path) -> bytes:
    with file.open("rb") as source:
        return b" ".join(name for name, _ in BackupReader(source, "The backup").rows())


@pytest.mark.processes
@pytest.mark.parametrize("size", [1, 3])
def test_last_backup_has_every_acknowledged_write_after_all_directories_were_deleted(tmp_path, capsys, size) -> None:
    with Nodes(tmp_path, size=size) as nodes:
        nodes.elections.end()
        node = nodes.leader()
        with node.endpoint.connect() as client:
            client.set("acknowledged", 1)
            for each in nodes.all:
                shutil.rmtree(each.directory)
            until(lambda: all("CRITICAL" in each.output for each in nodes.all), "the loss is not logged")
            until(lambda: status.main([node.name]) == 1, "the cluster is said to be available")
            with pytest.raises(redis.ResponseError, match="UN"):
                client.set("refused", 1)
        capsys.readouterr()
        backup.fetch(*backup.node_from(backup._parser().parse_args([node.name, "-"]))[:2], tmp_path / "last")
    names = names_in(tmp_path / "last")
    assert (b"acknowledged" in names, b"refused" in names) == (True, False)
    warning = capsys.readouterr().err
    assert ("may lack acknowledged writes" in warning) == (", of term " in warning) == (size > 1)
