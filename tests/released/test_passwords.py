"""The stored agreement of the nodes' password files, and the cluster's secret."""

from pathlib import Path

import pytest

from kvstore.connections.auth import hash_of
from kvstore.keyspace.file_password import FilePassword
from kvstore.keyspace.records import FILE_PASSWORD
from server.backup.restore import adopt_restored
from server.peers.identity_file import IdentityFile
from tests.released.archives import records_of_replica, unpack
from typed_raft.cli.recover import main as recover
from typed_raft.cli.restore import main as restore


@pytest.mark.parametrize("recovers", [False, True])
def test_stored_record_has_the_agreed_and_the_differing_password(recovers, tmp_path) -> None:
    unpack(Path(__file__).with_name("passwords_1.tar.xz"), tmp_path)
    if recovers:
        assert recover([str(tmp_path / "node"), "--yes"]) == 0
    who = IdentityFile(tmp_path / "node").identity()
    stored = FilePassword.parse(
        records_of_replica(tmp_path / "node", who.node, who.members).keyspace.content(FILE_PASSWORD)
    )
    assert (stored.agreed, *stored.differing.values()) == (hash_of(b"old"), hash_of(b"new"))


@pytest.mark.parametrize(
    ("archive", "source", "password"),
    [
        ("cluster_21", ["monday.backup"], b"open sesame"),
        ("passwords_1", ["--incomplete", "--from", "node"], b"old"),
        ("cluster_9", ["--from", "node"], None),
        ("backup_1", ["monday.backup"], None),
        ("archive_1", ["archive"], None),
    ],
)
def test_restore_keeps_the_agreed_password_or_says_that_there_is_none(
    archive, source, password, tmp_path, monkeypatch, capsys
):
    unpack(Path(__file__).with_name(f"{archive}.tar.xz"), tmp_path)
    monkeypatch.chdir(tmp_path)
    assert restore([*source, "new"]) == 0
    assert ("The restored data has no password" in capsys.readouterr().out) == (password is None)
    adopt_restored(tmp_path / "new", "0001", ())
    stored = records_of_replica(tmp_path / "new", "0001", ()).keyspace.settings.get(FILE_PASSWORD)
    assert FilePassword.parse(stored) == FilePassword(hash_of(password) if password else "")


def test_stored_secret_is_read_and_a_recovery_replaces_it(tmp_path) -> None:
    unpack(Path(__file__).with_name("cluster_21.tar.xz"), tmp_path)
    stored = IdentityFile(tmp_path / "node").identity().secret
    assert recover([str(tmp_path / "node"), "--yes"]) == 0
    assert stored != IdentityFile(tmp_path / "node").identity().secret
    assert len(stored) == 64
