"""A damaged, truncated or missing file of an archive is named, and never restored silently."""

import pytest

from server.backup.format import BackupError
from server.backup.restore import RESTORED, RESTORING
from tests.typed_raft.archive.rig import Node, Rig
from typed_raft.archive.times import AtIndex
from typed_raft.command import main


@pytest.fixture
def written(rig):
    """An archive of a base backup and six segments, of which the last four have a write each."""
    for number in range(4):
        rig.node.run("SET", f"key{number}", "value")
        rig.tick()
    assert [path.name[-10:] for path in rig.files("log-*")] == [f"0{number}.segment" for number in range(1, 7)]
    return rig


@pytest.mark.sweep
def test_every_flipped_byte_and_every_truncation_of_an_archive_file_is_reported(written) -> None:
    for path in (written.files("base-*")[0], written.files("log-*")[3], written.files("log-*")[-1]):
        data = path.read_bytes()
        for at in range(0, len(data), 3):
            for damaged in (data[:at], data[:at] + bytes((data[at] ^ 1,)) + data[at + 1 :]):
                path.write_bytes(damaged)
                with pytest.raises(BackupError, match=path.name):
                    written.state()
        path.write_bytes(data)


DAMAGES = {
    "missing": lambda path: path.unlink(),
    "empty": lambda path: path.write_bytes(b""),
    "truncated": lambda path: path.write_bytes(path.read_bytes()[:-5]),
    "extended": lambda path: path.write_bytes(path.read_bytes() + b"\n"),
    "replaced": lambda path: path.write_bytes(path.with_name("log-0000000003.segment").read_bytes()),
}


@pytest.mark.parametrize("name", ["base-0000000001.backup", "log-0000000004.segment"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_verify_restore_and_export_name_the_damaged_archive_file(written, name, damage, tmp_path, capsys) -> None:
    DAMAGES[damage](written.archive / name)
    assert main(["verify", str(written.archive)]) == 1
    assert name in capsys.readouterr().out
    for command in ("restore", "export"):
        assert main([command, str(written.archive), str(tmp_path / command)]) == 2
        assert name in capsys.readouterr().err
    assert {each.name for each in (tmp_path / "restore").iterdir()} == {RESTORING, RESTORED}
    assert not (tmp_path / "export").exists()


@pytest.mark.parametrize("damage", DAMAGES)
def test_restore_offers_and_restores_the_state_before_a_damaged_archive_segment(written, damage) -> None:
    DAMAGES[damage](written.archive / "log-0000000005.segment")
    with pytest.raises(BackupError, match=r"--until 3\b"):
        written.state()
    assert written.state(AtIndex(3)) == written.node.states[3]


def test_missing_first_segments_of_an_archive_are_named_in_the_error(written) -> None:
    for path in written.files("log-*")[:3]:
        path.unlink()
    with pytest.raises(BackupError, match=r"log-0000000001\.segment to log-0000000003\.segment are missing"):
        written.state()


@pytest.mark.parametrize("damage", DAMAGES)
def test_restore_uses_an_earlier_base_backup_in_place_of_a_damaged_one(written, damage) -> None:
    written.tick(3600)
    last = written.node.run("SET", "last", "1")
    written.tick()
    path = written.files("base-*")[-1]
    DAMAGES[damage](path)
    assert written.state() == written.node.states[last]
    assert [path.name in text for text in written.warnings] == [True]


def test_archive_file_of_another_cluster_is_named_in_the_error(written, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(Node, "cluster", "d" * 32)
    other = Rig(tmp_path / "other", monkeypatch)
    other.node.storage.close()
    other.files("base-*")[0].replace(written.files("base-*")[0])
    with pytest.raises(BackupError, match=r"base-0000000001\.backup is from another cluster, dddddddd"):
        written.state()


@pytest.mark.parametrize("name", ["base-0000000001.backup", "log-0000000004.segment", "log-0000000006.segment"])
@pytest.mark.parametrize("damage", ["missing", "empty", "truncated"])
def test_restarted_archiver_makes_the_newest_state_restorable_again(written, name, damage) -> None:
    DAMAGES[damage](written.archive / name)
    written.restart()
    for _ in range(3):
        last = written.node.run("INCR", "count")
        written.tick()
    assert written.state() == written.node.states[last]
    is_fetched_again = (name, damage) == ("log-0000000006.segment", "missing")
    assert ("archive.damaged" in written.events()) != is_fetched_again


def test_verify_command_distinguishes_a_damaged_backup_from_a_wrong_path(written, tmp_path, capsys) -> None:
    (base,) = written.files("base-*")
    DAMAGES["truncated"](base)
    assert main(["verify", str(base)]) == 1
    assert f"{base} is truncated" in capsys.readouterr().out
    assert main(["verify", str(tmp_path / "nothing")]) == main(["verify", str(tmp_path)]) == 2
    assert "is not an archive" in capsys.readouterr().err


@pytest.mark.parametrize("rig", [{"keep_s": 3600, "base_every_s": 7200}], indirect=True)
def test_pruning_keeps_the_base_backup_that_stands_in_for_a_damaged_one(written) -> None:
    written.tick(7200)
    first, second = written.files("base-*")
    DAMAGES["truncated"](second)
    times = {}
    for _ in range(30):
        times[written.node.run("INCR", "count")] = written.node.now_ms
        written.tick(600)
        oldest = min(index for index, unix_ms in times.items() if unix_ms > written.node.now_ms - 3_600_000)
        assert written.state(AtIndex(oldest)) == written.node.states[oldest]
    assert not first.exists()


@pytest.mark.parametrize("rig", [{"keep_s": 600, "base_every_s": 86_400}], indirect=True)
def test_pruning_never_leaves_only_a_damaged_base_backup(written) -> None:
    written.tick(86_400)
    DAMAGES["truncated"](written.files("base-*")[-1])
    for _ in range(8):
        last = written.node.run("INCR", "count")
        written.tick(600)
        assert written.state() == written.node.states[last]
    assert "archive.damaged" in written.events()
