"""Inline collections that a release has stored open in every later one. `test_released.py` opens the directories."""

import json
from pathlib import Path

import pytest

from messages.ids import NodeId
from server.backup.image import stream_backup
from server.backup.restore import adopt_restored
from tests.released.archives import holds, records_of_replica, unpacked
from typed_raft.command import main


@pytest.fixture(params=["cluster_16_hashes.tar.xz", "cluster_19.tar.xz"])
def values(request, tmp_path):
    return unpacked(Path(__file__).with_name(request.param), tmp_path)


def restored(source, directory, *options):
    assert main(["restore", str(source), str(directory), *options]) == 0
    adopt_restored(directory, NodeId("0001"), ())
    return records_of_replica(directory, NodeId("0001"), ())


def test_stored_backup_restores_all_collections(values, tmp_path) -> None:
    holds(restored(tmp_path / "monday.backup", tmp_path / "new"), values, [])


def test_new_backup_merges_the_logged_members_into_the_collections_of_the_snapshot(values, tmp_path) -> None:
    (backup := tmp_path / "new.backup").write_bytes(b"".join(stream_backup(tmp_path / "node" / "0001", "0.8.0", "id")))
    holds(restored(backup, tmp_path / "new"), values, [])


def test_stored_archive_restores_the_collections_of_each_recorded_entry(values, tmp_path) -> None:
    states = json.loads((tmp_path / "states.json").read_bytes())
    assert (main(["verify", str(tmp_path / "archive")]), list(states.values())[-1]) == (0, values)
    for index, expected in states.items():
        holds(restored(tmp_path / "archive", tmp_path / index, "--until", index), expected, [])
