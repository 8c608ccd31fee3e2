"""A restore keeps its state on disk: it needs little memory, and the result does not depend on its buffer."""

import io
import random
import sys
import tracemalloc

import pytest

from messages.versions import NEWEST
from server.backup.format import BackupError, Head
from server.backup.image import open_image
from server.backup.restore import RESTORED
from tests.server.backup.restoring import restore_into
from tests.sizes import sized
from typed_raft.archive import state
from typed_raft.archive.files import ArchivedEntry
from typed_raft.archive.state import RecoveredState
from typed_raft.archive.times import AtIndex
from typed_raft.command import main

HEAD = Head(release="", version=NEWEST, cluster="c", index=1, term=1, taken_at="")
COMMANDS = (
    "SET {key} {word}",
    "SET {key} " + "x" * 40_000,
    "APPEND {key} {word}",
    "SETRANGE {key} 7 {word}",
    "HSET {key} {word} 1 a 2",
    "HPEXPIRE {key} 99999999 FIELDS 1 a",
    "RPUSH {key} {word} {word}",
    "LPOP {key}",
    "ZADD {key} 1 {word}",
    "XADD {key} * a {word}",
    "RENAME {key} key0",
    "DEL {key}",
    "SWAPDB 0 1",
    "FLUSHDB",
)


@pytest.mark.parametrize("seed", range(sized(15)))
@pytest.mark.parametrize("buffer_bytes", [0, 2000, 10**9])
def test_restored_records_are_those_of_the_node_whenever_the_buffer_is_written(rig, monkeypatch, buffer_bytes, seed):
    monkeypatch.setattr(state, "BUFFER_BYTES", buffer_bytes)
    chance, indexes = random.Random(seed), []
    for command in chance.choices(COMMANDS, weights=[3] * 12 + [1] * 2, k=120):
        words = command.format(key=f"key{chance.randrange(4)}", word=f"\xe9/:{chance.randrange(9)}").split(" ")
        indexes.append(rig.node.run(*words))
    rig.tick()
    for index in indexes[9::10]:
        assert rig.state(AtIndex(index)) == rig.node.states[index]


def test_edit_that_does_not_fit_the_base_backup_is_refused() -> None:
    recovered = RecoveredState(HEAD, [(b"k/0.0/a", b"s1::abc")], "base")
    with pytest.raises(BackupError, match="Entry 2 in segment does not fit"):
        recovered.apply(ArchivedEntry(1, 0, 0, 0, [("k/0.0/a", "e3::2:0+1:x")]), "segment")


@pytest.mark.sweep
def test_restore_holds_only_a_fraction_of_the_data_in_memory(tmp_path) -> None:
    count, value = 5000, "v" * 9000
    tracemalloc.start()
    try:
        recovered = RecoveredState(
            HEAD, ((b"k/0.0/a%d" % n, b"s1::" + value.encode()) for n in range(count)), "", tmp_path
        )
        for number in range(count):
            recovered.apply(ArchivedEntry(1, 0, 0, 0, [(f"k/0.0/b{number}", f"s2::{value}")]), "")
        restore_into(tmp_path / "new", recovered.last, recovered.rows(), NEWEST)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 2 * count * len(value) / 3
    assert [path.name for path in tmp_path.iterdir()] == ["new"]
    with open_image(next((tmp_path / "new" / RESTORED).iterdir())) as image:
        assert sum(1 for _ in image.rows) == 2 * count


def test_interrupted_restore_leaves_nothing_to_the_next_one(tmp_path) -> None:
    def failing():
        yield from ((b"k/0.0/%d" % number, b"s1::old") for number in range(30_000))
        raise BackupError("truncated")

    last = RecoveredState(HEAD, (), "").last
    with pytest.raises(BackupError, match="truncated"):
        restore_into(tmp_path, last, failing(), NEWEST)
    restore_into(tmp_path, last, [(b"k/0.0/a", b"s1::new")], NEWEST)
    with open_image(next((tmp_path / RESTORED).iterdir())) as image:
        assert list(image.rows) == [(b"k/0.0/a", b"s1::new")]


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize(("command", "step"), [("restore", "Writing records"), ("export", "Writing keys")])
def test_progress_is_shown_only_on_a_terminal(rig, tmp_path, monkeypatch, command, step) -> None:
    rig.node.run("SET", "a", "1")
    rig.tick()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("os.nice", lambda _: 0)
    for name, stream in (("shown", Terminal()), ("hidden", io.StringIO())):
        monkeypatch.setattr(sys, "stderr", stream)
        assert main([command, str(rig.archive), str(tmp_path / name)]) == 0
        notice, _, progress = stream.getvalue().partition("\n")
        assert "Temporary files go to" in notice
        assert step in progress if stream.isatty() else not progress
