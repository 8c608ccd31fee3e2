"""Pub/sub messages and client sessions never reach a new cluster."""

from contextlib import closing
from pathlib import Path

import pytest

from messages.consensus import Restored
from messages.entry import Entry
from messages.kvstore.batch import Batch
from server.backup.format import Head, encode_backup
from server.backup.image import open_image
from server.backup.restore import RESTORED
from server.peers.identity_file import IdentityFile
from storage import SqliteStorage
from storage.database.connection import connect_read_only, record_rows
from storage.schema import VERSION_OF_CLUSTERS
from tests.released.archives import unpack
from typed_raft.cli import recover, restore

KEY = ("k/0.0/s/key", "s1::value")


def opened(directory: Path) -> closing[SqliteStorage]:
    node = IdentityFile(directory).identity().node
    return closing(SqliteStorage.open(directory, me=node, cluster=None, version=VERSION_OF_CLUSTERS))


@pytest.fixture
def directory(tmp_path) -> Path:
    """A node's directory with sessions in its snapshot and in its log, where one has ended, and with a message."""
    unpack(Path(__file__).parents[2] / "released" / "cluster_10.tar.xz", tmp_path)
    with opened(tmp_path / "node") as storage:
        term = storage.term_at(storage.last_index())
        storage.save_snapshot(storage.last_index(), (("s/old", "1 1 a "), ("s/ended", "1 1 a ")), storage.first_index())
        changes = (KEY, ("s/new", "2 1 a "), ("s/ended", None), ("p/0/news", "text"))
        storage.append((Entry(term=term, batch=Batch(changes=changes, answers=())),))
        storage.sync()
    return tmp_path / "node"


def test_backup_image_has_no_client_sessions_and_no_published_messages(directory) -> None:
    with open_image(directory / IdentityFile(directory).identity().node) as image:
        names = [name for name, _ in image.rows]
    assert KEY[0].encode() in names
    assert not [name for name in names if name.startswith((b"s/", b"p/"))]


def test_recover_command_deletes_the_client_sessions(directory) -> None:
    abandoned = IdentityFile(directory).identity().cluster
    assert recover.main([str(directory), "--yes"]) == 0
    with opened(directory) as storage:
        chunks = (part.chunk for part in storage.restored() if not isinstance(part, Restored))
        records = dict(record for chunk in chunks for record in chunk.records)
        assert storage.last_index() == storage.snapshot_index()
    assert (records["o/ancestors"], records[KEY[0]]) == (abandoned, KEY[1])
    assert not [name for name in records if name.startswith(("s/", "p/"))]


def test_restore_drops_the_published_messages_in_a_backup_of_an_earlier_release(tmp_path) -> None:
    head = Head(release="0.2.0", version=12, cluster="c", index=5, term=1, taken_at="")
    rows = [(b"p/0/news", b"text"), (b"s/session", b"1 1 a "), (b"k/0.0/a", b"s1::b")]
    (tmp_path / "backup").write_bytes(b"".join(encode_backup(head, rows)))
    assert restore.main([str(tmp_path / "backup"), str(tmp_path / "new")]) == 0
    with closing(connect_read_only(tmp_path / "new" / RESTORED / "0000")) as connection:
        assert [name for name, _, _ in record_rows(connection)] == [b"k/0.0/a", b"o/ancestors"]
