"""The move of damaged files, with a crash or an error at each of its steps, and a full disk."""

import errno
import os
from itertools import count

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.bootstrap import damaged_copy, healing
from server.bootstrap.damaged_copy import damaged_copy_in, set_aside
from server.bootstrap.initial_cluster import bootstrap_node
from server.peers import identity_file
from server.peers.identity import Identity
from server.peers.identity_file import IdentityFile
from storage import DamageError, StorageError

ADDRESS = HostPort(host="127.0.0.1", port=7001)
OLD, NEW = (Identity(cluster="c", node=each, members={each: ADDRESS}, disks={each: each}) for each in ("0001", "0004"))


def files_in(directory):
    return {str(each.relative_to(directory)): each.read_bytes() for each in directory.rglob("*") if each.is_file()}


def restart(directory):
    return bootstrap_node(directory, address=ADDRESS, cluster=(ADDRESS,), listener=None, auto_replace=True, log=print)


def fail_at(step, patch):
    calls = count()

    def failing(function):
        def call(*arguments, **options):
            if next(calls) == step:
                raise OSError(5, "Input/output error")
            return function(*arguments, **options)

        return call

    for name in ("mkdir", "open", "rename", "replace"):
        patch.setattr(os, name, failing(getattr(os, name)))


@pytest.mark.parametrize("step", range(12))
def test_interrupted_move_is_repeated_or_finished_by_the_next_start(tmp_path, monkeypatch, step):
    IdentityFile(tmp_path, "0001").save(OLD)
    for name in ("0001/raft.sqlite", "trail/part"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(name)
    before = files_in(tmp_path)
    with monkeypatch.context() as patch:
        fail_at(step, patch)
        with pytest.raises(StorageError, match="Cannot move the damaged files"):
            set_aside(tmp_path, NEW)
    if restart(tmp_path) == OLD:
        assert before.items() <= files_in(tmp_path).items()
        assert not damaged_copy_in(tmp_path)
        set_aside(tmp_path, NEW)
    assert restart(tmp_path) == NEW
    assert not IdentityFile(tmp_path).has_begun
    assert files_in(tmp_path / "damaged") == before
    assert sorted(each.name for each in tmp_path.iterdir()) == ["damaged", "node.json"]
    assert damaged_copy_in(tmp_path) == str(tmp_path / "damaged")


def full(*_):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def test_node_on_a_full_disk_does_not_ask_to_join(tmp_path, monkeypatch):
    IdentityFile(tmp_path, "0001").save(OLD)
    before = files_in(tmp_path)
    monkeypatch.setattr(damaged_copy, "full_sync", full)
    monkeypatch.setattr(healing, "AutoReplacement", lambda *_: pytest.fail("the node has asked to join"))
    damage, cluster = DamageError.of(tmp_path, "a fault"), (ADDRESS, HostPort(host="127.0.0.1", port=7002))
    with pytest.raises(StorageError, match="no space left"):
        healing.heal(tmp_path, damage, address=ADDRESS, cluster=cluster, listener=None, tls=None, log=print)
    assert files_in(tmp_path) == before


def test_restart_on_a_full_disk_does_not_write_the_same_identity_again(tmp_path, monkeypatch):
    IdentityFile(tmp_path, "0001").save(OLD)
    monkeypatch.setattr(identity_file, "write_atomically_in", full)
    IdentityFile(tmp_path).save(restart(tmp_path))
    with pytest.raises(ClusterError, match="No space left"):
        IdentityFile(tmp_path).save(OLD, has_begun=False)
