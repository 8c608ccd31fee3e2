"""A consistent image of a replica's storage, read while the replica runs."""

from contextlib import closing

import pytest

from messages.entry import Entry
from messages.kvstore.batch import Batch
from server.backup import image
from server.backup.format import BackupError
from server.backup.image import LogPosition, open_image
from storage import SqliteStorage
from storage.schema import VERSION_OF_CLUSTERS

LONG = "\xff" * 2000


def entry(term: int, **changes: str | None) -> Entry:
    return Entry(term=term, batch=Batch(changes=tuple(changes.items()), answers=()))


@pytest.fixture
def storage(tmp_path):
    """A snapshot of three entries, and three log entries after it."""
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=(), version=VERSION_OF_CLUSTERS)) as storage:
        storage.save_hard_state(2, None)
        storage.append((entry(1, a="1"), entry(1, b="ü", long=LONG), entry(1, c="3")))
        storage.save_snapshot(3, (("a", "1"), ("b", "ü"), ("c", "3"), ("long", LONG), ("ö", "name")), 1)
        storage.append((entry(1, a="4"), entry(2, b=None, d="5"), entry(2, a="6")))
        storage.sync()
        yield storage


def seen(directory, until: LogPosition | None = None) -> dict[str, str]:
    with open_image(directory / "0001", until) as found:
        rows = list(found.rows)
    records = {name.decode("latin-1"): content.decode("latin-1") for name, content in rows}
    assert len(records) == len(rows)
    return records


SNAPSHOT = {"c": "3", "long": LONG, "ö": "name"}


def test_backup_image_applies_the_log_to_the_snapshot_up_to_the_commit_index(storage, tmp_path) -> None:
    assert seen(tmp_path, LogPosition(index=3, term=1)) == {**SNAPSHOT, "a": "1", "b": "ü"}
    assert seen(tmp_path, LogPosition(index=1, term=1)) == {**SNAPSHOT, "a": "1", "b": "ü"}, "the snapshot is committed"
    assert seen(tmp_path, LogPosition(index=4, term=1)) == {**SNAPSHOT, "a": "4", "b": "ü"}
    assert seen(tmp_path) == {**SNAPSHOT, "a": "6", "d": "5", "t/0000000000000005": "2"}


def test_backup_image_excludes_writes_made_while_it_is_read(storage, tmp_path) -> None:
    with open_image(tmp_path / "0001") as found:
        first = next(found.rows)
        storage.append((entry(2, c="7", e="8"),))
        storage.save_snapshot(7, (("c", "7"), ("e", "8")), 8)
        storage.sync()
        rest = dict(found.rows)
    assert first == (b"c", b"3")
    assert b"e" not in rest
    assert seen(tmp_path)["c"] == "7"


def test_backup_image_waits_until_an_uncommitted_entry_is_replaced(storage, tmp_path, monkeypatch) -> None:
    """The disk may still hold entries that another leader has replaced."""
    looks = []

    def replace(_pause) -> None:
        looks.append(1)
        storage.truncate(5)
        storage.append((entry(3, a="new"),))
        storage.sync()

    monkeypatch.setattr(image.time, "sleep", replace)
    assert seen(tmp_path, LogPosition(index=6, term=3))["a"] == "new"
    assert looks == [1]
    monkeypatch.setattr(image, "ENTRY_TIMEOUT_S", -1)
    with pytest.raises(BackupError, match=r"Entry 9 has not reached .*: the disk is full or too slow"):
        seen(tmp_path, LogPosition(index=9, term=3))


@pytest.mark.parametrize(
    ("damage", "fault"),
    [
        ("UPDATE records SET content = '4' WHERE name = 'c'", 'checksum mismatch in record "c"'),
        ("DELETE FROM records WHERE name = 'c'", "found 4 records, expected 5"),
        ("UPDATE entries SET term = 9 WHERE log_index = 5", "entry 5 is missing or corrupt"),
        ("DELETE FROM entries WHERE log_index = 4", "entry 4 is missing"),
        ("DELETE FROM state", "the log state is missing"),
    ],
)
def test_backup_image_of_damaged_storage_raises_backup_error(storage, damage, fault, tmp_path) -> None:
    storage._connection.execute(damage)
    with pytest.raises(BackupError, match=fault):
        seen(tmp_path)


def test_backup_image_applies_string_edits_to_the_snapshot_and_to_earlier_entries(storage, tmp_path) -> None:
    key, other = "k/0.0/\xf6", "k/0.0/other"
    storage.save_snapshot(6, ((key, f"s3::{LONG}"),), 1)
    storage.append((entry(2, **{key: "e7::3:2000+1:a", other: "s7::b"}),))
    storage.append((entry(2, **{key: "e8:99:7:0+1:c", other: "e8::7:1+1:d"}),))
    storage.sync()
    records = seen(tmp_path)
    assert (records[key], records[other]) == (f"s8:99:c{LONG[1:]}a", "s8::bd")
    storage.append((entry(2, **{key: "e9::3::"}),))
    storage.sync()
    with pytest.raises(BackupError, match="is damaged: the edit of version 3"):
        seen(tmp_path)


def test_backup_image_has_no_records_for_published_messages(storage, tmp_path) -> None:
    before = seen(tmp_path)
    storage.append((entry(2, **{"p/0/news": "secret", "p/s1/shard": "secret"}),))
    storage.sync()
    assert seen(tmp_path) == before


def test_backup_image_reports_a_damaged_inline_hash_that_the_log_changes(storage, tmp_path) -> None:
    storage.save_snapshot(6, (("k/0.0/h", 'h3::3.0{"a":"1"}'),), 1)
    storage.append((entry(2, **{"k/0.0/h": 'h7::3.0{"b":"2"}'}),))
    storage.sync()
    storage._connection.execute("UPDATE records SET content = replace(content, '1\"', '1#') WHERE name = 'k/0.0/h'")
    with pytest.raises(BackupError, match="is damaged"):
        seen(tmp_path)
