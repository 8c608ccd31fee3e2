"""Records with the long names of large members, in the database, in backups and in messages."""

import sqlite3
import zlib
from contextlib import closing
from random import Random

import msgspec
import pytest

from kvstore.keyspace.bulk_deletions import unpack
from messages import attachments
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.sizes import change_bytes, changes_bytes, entry_bytes, records_checksum
from messages.snapshot import LONG_NAME
from messages.versions import JOURNALS, NEWEST
from server.backup.image import open_image
from server.backup.sorted_records import SortedRecords
from storage import SqliteStorage
from storage.directory.view import open_view
from storage.errors import StorageError
from storage.schema import DATABASE, VERSION_WITH_RESULTS, VERSIONS_OF_CLUSTERS
from tests.sizes import sized

PREFIX = "m/0.0/z1.0/"
NAMES = [
    PREFIX.ljust(length - 1, filler) + last
    for length in (20, 200, LONG_NAME - 1, LONG_NAME, LONG_NAME + 500)
    for filler in "x\0\xff"
    for last in "ab"
]


def opened(directory, **options):
    return closing(SqliteStorage.open(directory, me="0001", cluster=(), version=16, **options))


def entry_of(changes):
    return Entry(term=1, batch=Batch(changes=tuple(changes), answers=()))


def applied(records, changes):
    return {name: content for name, content in (records | dict(changes)).items() if content is not None}


def read_in_pages(storage, random):
    """Read the snapshot, which is synced at some point in between."""
    found = []
    while page := storage.read_snapshot(len(found), found[-1][0] if found else "", 2):
        found += page
        if random.random() < 0.3:
            storage.sync()
    return sorted(found)


@pytest.mark.parametrize("seed", range(sized(15)))
def test_snapshot_with_long_names_matches_a_model_and_keeps_them_out_of_its_index(tmp_path, seed):
    random, model = Random(seed), {}
    with opened(tmp_path) as storage:
        storage.save_hard_state(1, None)
        for index in range(1, 9):
            changes = tuple((name, random.choice((None, "", "1", "\xff" * 2000))) for name in random.sample(NAMES, 12))
            model = applied(model, changes)
            if index % 3:
                storage.append((entry_of(changes),))
                storage.sync()
                assert storage.read(index, 1) == (entry_of(changes),)
                storage.save_snapshot(index, changes, index)
            else:
                storage.stage_records(0, tuple((name, "1") for name in NAMES[::2]))
                storage.stage_records(len(NAMES[::2]), tuple(model.items())[::2])
                storage.install_snapshot(index, 1, tuple(model.items()))
            assert read_in_pages(storage, random) == sorted(model.items())
        bulk_deletion = ((f"d/{PREFIX}", random.randbytes(4).hex()),)
        storage.append((entry_of(bulk_deletion),))
        storage.sync()
    for preloads in (False, True):
        with opened(tmp_path, preloads=preloads) as storage:
            chunks = [part.chunk for part in storage.restored() if hasattr(part, "chunk")]
            assert sorted(record for chunk in chunks for record in chunk.records) == sorted(model.items())
    with open_image(tmp_path / "0001") as image:
        backup = {name.decode("latin-1"): content.decode("latin-1") for name, content in image.rows}
    assert backup == applied(model, unpack(bulk_deletion, lambda _: model))
    with closing(sqlite3.connect(tmp_path / "0001" / DATABASE)) as connection:
        assert max(len(name) for (name,) in connection.execute("SELECT name FROM records")) < LONG_NAME


def test_sorted_records_keep_long_names_apart():
    rows = [(name.encode("latin-1"), b"%d" % number) for number, name in enumerate(NAMES)]
    with closing(SortedRecords()) as stored:
        stored.put((name, b"old") for name, _ in rows)
        stored.put(rows)
        stored.delete(name for name, _ in rows[::2])
        assert sorted(stored.under(PREFIX.encode())) == sorted(rows[1::2])
        assert [stored.get(name) for name, _ in rows[-2:]] == [None, rows[-1][1]]


def test_long_name_takes_one_byte_per_character_in_a_message():
    changes = [(name, content) for name in NAMES if len(name) >= LONG_NAME for content in (None, "1")]
    assert changes_bytes(changes) == sum(map(change_bytes, changes))
    assert entry_bytes(entry_of(changes)) <= changes_bytes(changes) < sum(len(name) + 50 for name, _ in changes)
    records = tuple((name, "1") for name in NAMES)
    assert records_checksum(records, 7) == zlib.crc32(msgspec.json.encode(records), 7)


def test_names_that_older_releases_accept_are_never_attached():
    names = [f"m/15.{2**63}/f{2**63}.{2**63}/" + "x" * 65_536, "p/0/" + "channel" * LONG_NAME]
    batch = entry_of((name, "1") for name in names).batch
    assert attachments.in_message(batch, attachments.Attached().take) == batch


@pytest.mark.parametrize("version", [16, NEWEST])
@pytest.mark.parametrize("bit", [0, 1, 2, 3, 4, 5, 20])
def test_directory_with_a_flipped_bit_in_its_version_is_damaged(tmp_path, bit, version):
    with opened(tmp_path) as storage:
        storage.save_hard_state(1, None)
        for _ in range(3):
            storage.append((entry_of([("k/0.0/a", "s1::")]),))
            storage.sync()
    with closing(sqlite3.connect(tmp_path / "0001" / DATABASE)) as connection:
        connection.execute(f"PRAGMA user_version = {version ^ 1 << bit}")
    with open_view(tmp_path / "0001") as view:
        assert len(view.losses) == 1
        assert view.version >= version  # the newest of those that are one bit away
        assert (view.version ^ version ^ 1 << bit).bit_count() == 1
    with closing(sqlite3.connect(tmp_path / "0001" / DATABASE)) as connection:
        connection.execute(f"PRAGMA user_version = {NEWEST + 1}")
    with pytest.raises(StorageError, match="knows only versions"), open_view(tmp_path / "0001"):
        pass


def test_no_data_version_looks_like_damage_to_an_earlier_release():
    versions = [each for each in (*VERSIONS_OF_CLUSTERS, VERSION_WITH_RESULTS) if each >= JOURNALS]
    assert [(a, b) for a in versions for b in versions if (a ^ b).bit_count() == 1] == []
