"""`recover` applies the log to the snapshot in place, in steps."""

import shutil
import tracemalloc
from contextlib import closing
from itertools import count
from pathlib import Path

import pytest

from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.snapshot import LONG_NAME
from server.backup import new_history
from server.backup.image import open_image
from server.peers.identity_file import IdentityFile
from storage import SqliteStorage
from storage.directory.transactions import Transactions
from storage.schema import VERSION_OF_CLUSTERS
from tests.released.archives import unpack
from typed_raft.cli import recover

RELEASED = Path(__file__).parents[2] / "released"


def node_with(tmp_path: Path, batches, *, snapshot=()) -> Path:
    """Return a stopped node whose snapshot and log have these further changes."""
    unpack(RELEASED / "cluster_10.tar.xz", tmp_path)
    directory = tmp_path / "node"
    node = IdentityFile(directory).identity().node
    with closing(SqliteStorage.open(directory, me=node, cluster=None, version=VERSION_OF_CLUSTERS)) as storage:
        term = storage.term_at(storage.last_index())
        storage.save_snapshot(storage.last_index(), snapshot, storage.first_index())
        storage.append(tuple(Entry(term=term, batch=Batch(changes=each, answers=())) for each in batches))
        storage.sync()
    return directory


def records_in(directory: Path) -> dict[bytes, bytes]:
    with open_image(directory / IdentityFile(directory).identity().node) as image:
        return {name: content for name, content in image.rows if not name.startswith(b"t/")}


def test_recovery_that_is_interrupted_before_any_transaction_can_be_repeated(tmp_path, monkeypatch) -> None:
    first, second = "k/0.0/s/clé", "k/0.0/s/other"
    batches = [((first, "s1::\xff"), (second, "s1::b")), ((second, None), ("p/0/news", "text")), ((first, "s2::ü"),)]
    original = node_with(tmp_path, batches)
    expected = records_in(original) | {b"o/ancestors": IdentityFile(original).identity().cluster.encode()}
    monkeypatch.setattr(new_history, "_ENTRIES_MAX", 1)
    commit = Transactions.commit
    for last in count():
        directory, steps = shutil.copytree(original, tmp_path / str(last)), count(-last)

        def interrupted(*arguments, steps=steps, **options) -> None:
            if next(steps) == 0:
                raise KeyboardInterrupt
            commit(*arguments, **options)

        with monkeypatch.context() as patched:
            patched.setattr(Transactions, "commit", interrupted)
            try:
                recover._run(directory, is_sure=True)
            except KeyboardInterrupt:
                assert recover.main([str(directory), "--yes"]) == 0
        assert records_in(directory) == expected
        if next(steps) <= 0:
            break
    assert last > len(batches)


@pytest.mark.parametrize("place", ["snapshot", "log"])
def test_recovery_holds_only_a_part_of_the_data_in_memory(tmp_path, place) -> None:
    records = tuple((f"k/0.0/s/{number}", "s1::" + "\xff" * 100_000) for number in range(200))
    in_log = [(each,) for each in records] if place == "log" else []
    directory = node_with(tmp_path, in_log, snapshot=() if in_log else records)
    tracemalloc.start()
    try:
        assert recover.main([str(directory), "--yes"]) == 0
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 15_000_000, "the values have 20 MB"
    assert {(name.encode(), content.encode("latin-1")) for name, content in records} <= records_in(directory).items()


@pytest.mark.parametrize("entries_max", [1, 2, 1000])
def test_entry_that_builds_on_earlier_records_is_applied_in_any_transaction(tmp_path, monkeypatch, entries_max) -> None:
    members, text, small = "m/9.0/z5.0/", "k/9.0/clé", "k/9.0/hash"
    long = members + "é" * LONG_NAME
    snapshot = ((members + "b", "1"), (long, "2"), (text, "s5::\xffbc"), (small, 'h5::5.1{"a":"1","b":"2"}'))
    batches = [
        ((members + "a", "3"), (members + "ü", "4"), (text, "e6::5:3+1:d"), (small, 'h6::5.1{"a":null,"c":"é"}')),
        ((f"d/{members}", "05"), (text, "e7::6:1+1:ü")),  # the bitmap deletes a and the long name
        ((f"d/{members}", "01"), (small, None), (small + "2", "h8::5.1")),  # deletes b; renames and converts the hash
    ]
    directory = node_with(tmp_path, batches, snapshot=snapshot)
    monkeypatch.setattr(new_history, "_ENTRIES_MAX", entries_max)
    assert recover.main([str(directory), "--yes"]) == 0
    found = {name.decode("latin-1"): each.decode("latin-1") for name, each in records_in(directory).items()}
    assert {name: content for name, content in found.items() if name[1:6] == "/9.0/"} == {
        members + "ü": "4",
        text: "s7::\xffücd",
        small + "2": "h8::5.1",
        "m/9.0/5.1/b": "2",
        "m/9.0/5.1/c": "é",
    }
