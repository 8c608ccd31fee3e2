"""`recover` and `restore` run as root leave the files to the directory's owner."""

import os

import pytest

from typed_raft.cli import recover, restore
from typed_raft.testing import LocalCluster
from util.ownership import keeping_owner

SERVICE = 65534

pytestmark = [pytest.mark.root, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


def give_to_service(directory):
    for path in (directory, *directory.rglob("*")):
        os.chown(path, SERVICE, SERVICE)


def owners(directory):
    return {(path.lstat().st_uid, path.lstat().st_gid) for path in directory.rglob("*")}


@pytest.mark.processes
def test_restore_and_recover_as_root_keep_the_owner(tmp_path):
    with LocalCluster(1) as cluster:
        (node,) = cluster.nodes
        node.stop()
        (new := tmp_path / "new").mkdir()
        give_to_service(new)
        give_to_service(node.directory)
        assert restore.main([str(new), "--from", str(node.directory)]) == 0
        assert recover.main([str(node.directory), "--yes"]) == 0
        assert owners(new) == owners(node.directory) == {(SERVICE, SERVICE)}


def test_files_of_root_and_targets_of_links_keep_their_owner(tmp_path):
    (directory := tmp_path / "data").mkdir()
    give_to_service(directory)
    (earlier := directory / "password").touch()
    (outside := tmp_path / "outside").touch()
    with keeping_owner(directory):
        (directory / "symbolic").symlink_to(outside)
        (directory / "hard").hardlink_to(outside)
        (directory / "new").touch()
    assert [path.stat().st_uid for path in (earlier, outside, directory / "new")] == [0, 0, SERVICE]


def test_new_directory_gets_the_owner_of_its_parent(tmp_path):
    (home := tmp_path / "home").mkdir()
    give_to_service(home)
    with keeping_owner(home / "restored" / "data", home / "unused", tmp_path / "of root"):
        for directory in home / "restored" / "data", tmp_path / "of root":
            directory.mkdir(parents=True)
            (directory / "node.json").touch()
    assert owners(home) == {(SERVICE, SERVICE)}
    assert owners(tmp_path / "of root") == {(0, 0)}


def test_volume_of_root_keeps_the_owner_of_its_files(tmp_path):
    (tmp_path / "lost+found").mkdir()
    (identity := tmp_path / "node.json").touch()
    os.chown(identity, SERVICE, SERVICE)
    with keeping_owner(tmp_path):
        (tmp_path / "new").touch()
        (tmp_path / "new").replace(identity)
    assert [path.stat().st_uid for path in (tmp_path, tmp_path / "lost+found", identity)] == [0, 0, SERVICE]
