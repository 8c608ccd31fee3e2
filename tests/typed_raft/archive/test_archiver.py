"""The archiver: histories, its age, a full disk, merging and pruning."""

import os
import shutil
import threading
from contextlib import closing, suppress
from dataclasses import replace

import pytest

from kvstore.store.digest import MARKER
from messages.entry import Entry
from messages.kvstore.batch import Batch
from protocol.archiving.log_protocol import Position
from protocol.net.errors import ClusterError
from server.backup import log_sender
from server.backup.format import BackupError
from server.backup.image import LogPosition
from tests.typed_raft.archive.rig import Node
from typed_raft.admin.node_client import AccessError, NotReadyError
from typed_raft.archive import archiver, bases
from typed_raft.archive.archiver import WrongArchiveError
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.replay import recover_state
from typed_raft.archive.times import AtIndex, AtTime
from typed_raft.command import main


@pytest.mark.parametrize("other", ["shorter", "later term", "compacted later term", "same term"])
def test_archiver_refuses_an_archive_with_another_log_history(rig, other, tmp_path) -> None:
    rig.node.run("SET", "a", "1")
    rig.tick()
    rig.node.storage.close()
    node = rig.node = Node(tmp_path / "older copy")
    if "later term" in other:
        node.elect()
    for _ in range(0 if other == "shorter" else 3):
        node.run("SET", "b", "2")
    if "compacted" in other:
        node.compact()
    files = rig.files()
    rig.restart()
    with pytest.raises(WrongArchiveError, match="another history of this cluster: db1:7001 never had its entry 2"):
        rig.tick()
    assert rig.files() == files


def test_node_does_not_send_the_archiver_entries_that_its_lagging_disk_has_not_replaced_yet(rig, monkeypatch) -> None:
    monkeypatch.setattr(log_sender, "ENTRY_TIMEOUT_S", 0)
    rig.node.commit(Entry(term=1))
    replies = log_sender.LogSender(rig.node.storage.stored_log).reply(
        Position(index=1, term=1), LogPosition(index=2, term=2)
    )
    with pytest.raises(ClusterError, match="disk is full or too slow"):
        next(replies)


def test_archiver_tries_another_node_before_it_records_a_gap(rig, tmp_path) -> None:
    other = Node(tmp_path / "other")
    other.address, other.now_ms = replace(other.address, host="db2"), rig.node.now_ms
    for node in (rig.node, other):
        node.run("SET", "a", "1")
    rig.node.compact()
    assert rig.archiver.step(rig.node) is None
    assert rig.archiver.step(other) is True
    other.storage.close()
    assert (len(open_catalog(rig.archive).ranges()), rig.state()) == (1, other.states[2])


def test_archive_age_counts_from_the_last_restorable_moment(rig) -> None:
    rig.tick(50)
    assert rig.node.ages_ms[-1] < 50_000
    rig.node.run("SET", "a", "1")
    rig.node.compact()
    rig.tick(100, with_bases=False)
    rig.tick(100)
    assert rig.node.coverage.age_ms == rig.node.ages_ms[-1] >= 200_000
    rig.tick(100)
    assert rig.node.ages_ms[-1] < 100_000


def test_archiver_writes_a_log_segment_every_ten_seconds_for_an_idle_cluster(rig) -> None:
    before = len(rig.files())
    for _ in range(30):
        rig.tick()
    assert len(rig.files()) - before == 3
    assert rig.state(AtTime(rig.node.now_ms)) == {}


def test_archiver_retries_a_full_disk_without_asking_the_cluster_again(rig, monkeypatch) -> None:
    last, write, attempts = rig.node.run("SET", "a", "1"), archiver.write_segment, []

    def write_when_free(*arguments) -> None:
        attempts.append(len(rig.node.ages_ms))
        if len(attempts) < 4:
            raise BackupError("No space left on device.")
        write(*arguments)

    monkeypatch.setattr(archiver, "write_segment", write_when_free)
    fetch, fetches = rig.node.fetch, []
    monkeypatch.setattr(rig.node, "fetch", lambda after: fetches.append(len(attempts)) or fetch(after))
    reported = []
    for _ in range(4):
        rig.tick()
        reported.append(rig.node.stored.index)
    assert (fetches, rig.events().count("archive.write_failed")) == ([0, 4], 1)
    assert rig.node.ages_ms[-2] >= 3000
    assert reported == [last - 1] * 3 + [last]
    assert rig.state() == rig.node.states[last]


@pytest.mark.parametrize(("first", "attempts"), [(ClusterError, 6), (NotReadyError, 10)])
def test_new_archive_waits_30_s_or_until_a_starting_node_serves(rig, monkeypatch, first, attempts) -> None:
    tried, errors = [], [first, *[ClusterError] * 8, AccessError]

    def connect(*_):
        tried.append(True)
        rig.node.now_ms += 5000
        raise errors[len(tried) - 1]("db1:7001 does not serve.")

    monkeypatch.setattr(archiver, "LogSource", connect)
    monkeypatch.setattr(archiver, "RETRY_S", 0)
    shutil.rmtree(rig.archive)
    rig.archive.mkdir()
    rig.restart()
    with pytest.raises(ClusterError):
        rig.archiver.follow()
    assert len(tried) == attempts
    assert rig.events().count("archive.waiting") == (first is ClusterError)


def test_archiver_fails_over_to_a_member_that_joined_one_report_earlier(rig, monkeypatch) -> None:
    tried, reports = [], []

    def connect(address, _access):
        tried.append(str(address))
        return rig.node

    def report_age(*_):
        reports.append(True)
        if len(reports) == 1:
            rig.node.addresses = ("db1:7001", "db2:7001")
        elif len(reports) == 2:
            rig.archiver.stop()
            raise ClusterError("db1:7001 closed the connection.")

    monkeypatch.setattr(archiver, "LogSource", connect)
    monkeypatch.setattr(archiver, "INTERVAL_S", 0)
    monkeypatch.setattr(rig.node, "report_age", report_age)
    rig.archiver.follow()
    assert tried == ["db1:7001", "db2:7001"]


def follow(rig, node: str, *quarantined: str) -> int:
    """Archive a write from this node, which has the lowest ID of all members, and return its index."""
    rig.node.node, rig.node.quarantined, rig.node.addresses = node, frozenset(quarantined), ("db1:7001", "db2:7001")
    rig.archiver.bases.note_members(rig.node.members())
    index = rig.node.run("INCR", "count")
    rig.tick(10)
    return index


def test_base_backup_of_a_quarantined_node_is_replaced_once_and_not_restored(rig) -> None:
    before = follow(rig, "0001", "0002")
    assert rig.state(AtIndex(before)) == rig.node.states[before]
    follow(rig, "0001", "0001")
    assert (rig.node.coverage.since_ms, rig.events()[-1]) == (None, "archive.base_failed")
    for _ in range(2):
        rig.restart()
        after = follow(rig, "0000")
    assert (rig.state(), len(rig.files("base-*"))) == (rig.node.states[after], 2)
    with pytest.raises(BackupError, match=r"is from node 0001, which was quarantined.* delete .*QUARANTINED-0001"):
        rig.state(AtIndex(before))
    assert main(["verify", str(rig.archive)]) == main(["catalog", str(rig.archive)]) == 1
    (rig.archive / "QUARANTINED-0001").unlink()
    assert rig.state(AtIndex(before)) == rig.node.states[before]


def test_former_member_is_recorded_only_if_the_archive_has_its_base_backup(rig) -> None:
    follow(rig, "0003", "0001", "0002")
    assert [each.name for each in rig.files("QUARANTINED-*")] == ["QUARANTINED-0001"]


def test_base_backup_of_a_removed_node_is_replaced_but_stays_usable(rig) -> None:
    follow(rig, "0002")
    before = follow(rig, "0002")
    assert len(rig.files("base-*")) == 2
    follow(rig, "0003", "0002")
    assert rig.state(AtIndex(before)) == rig.node.states[before]
    assert rig.warnings[0].endswith("QUARANTINED-0002. Using an earlier base backup.")


@pytest.mark.parametrize("rig", [{"keep_s": 3600, "base_every_s": 86_400}], indirect=True)
@pytest.mark.parametrize("is_next_damaged", [False, True])
def test_pruning_does_not_rely_on_the_base_backup_of_a_quarantined_node(rig, is_next_damaged) -> None:
    follow(rig, "0002")
    rig.tick(5000)
    before = follow(rig, "0002")
    follow(rig, "0003", "0002")
    *_, newest = rig.files("base-*")
    if is_next_damaged:
        newest.write_bytes(newest.read_bytes()[:-8] + bytes(8))
        os.utime(newest, (rig.wall_clock(),) * 2)  # pruning reads this time, so it must not be the real one
    rig.tick(9000 if is_next_damaged else 3000)
    assert rig.state(AtIndex(before)) == rig.node.states[before]
    for _ in range(3):
        rig.tick(9000)
    assert (len(rig.files("base-*")), main(["verify", str(rig.archive)])) == (1, 0)


def test_comparison_of_the_replicas_is_not_archived_as_a_write(rig) -> None:
    written = rig.node.run("SET", "a", "1")
    marker = Batch(changes=((f"{MARKER}begin", None),), answers=(), unix_ms=rig.node.now_ms + 5000)
    rig.node.commit(Entry(term=1, batch=marker))
    rig.tick(10)
    before, after = (recover_state(rig.archive, AtIndex(index), pytest.fail) for index in (written, written + 1))
    with closing(before.records()), closing(after.records()):
        assert "last write" in before.moment
        assert after.moment == before.moment


def test_failed_base_backup_leaves_no_file_and_is_not_retried_at_once(rig, monkeypatch) -> None:
    def fail(*_):
        raise ClusterError("db1:7001 closed the connection.")

    monkeypatch.setattr(bases, "cluster_time_ms", fail)
    monkeypatch.setattr(rig.archiver.bases, "_retry_s", 7200)
    rig.tick(3600)
    rig.tick(3600)
    assert (len(rig.files("base-*")), rig.events().count("archive.base_failed")) == (1, 1)


def test_archiver_reports_base_backups_that_fail_in_a_row(rig, monkeypatch) -> None:
    def refuse(*_):
        raise BackupError("No space left on device.")

    reported = []
    with monkeypatch.context() as patch:
        patch.setattr(rig.node, "open_backup", refuse)
        for _ in range(4):
            rig.tick(3600)
            reported.append(rig.node.coverage.failed_bases)
    rig.tick(3600)
    rig.tick()
    assert (reported, rig.node.coverage.failed_bases) == ([0, 1, 2, 3], 0)


def test_archiver_keeps_merged_segments_for_an_hour_and_never_changes_a_file(rig) -> None:
    for number in range(5):
        rig.node.run("FLUSHALL") if number == 3 else rig.node.run("SET", "a", str(number))
        rig.tick()
    before = {path: path.read_bytes() for path in rig.files()}
    for _ in range(2):
        rig.restart()
        rig.tick(0)
    (merged,) = rig.files("log-*-*")
    assert all(path.read_bytes() == data for path, data in before.items())
    assert {path.stat().st_mode & 0o777 for path in rig.files()} == {0o600}
    os.utime(merged, (0, 0))
    rig.restart()
    rig.tick(0)
    assert [path.name for path in before if path.exists()] == ["base-0000000001.backup"]
    assert [flush.index for flush in open_catalog(rig.archive).segments[0].head.flushes] == [5]
    assert all(rig.state(AtIndex(index)) == state for index, state in rig.node.states.items())


@pytest.mark.parametrize("rig", [{"keep_s": 100, "base_every_s": 60}], indirect=True)
def test_archive_pruning_keeps_the_whole_retention_period_restorable_and_any_copy_intact(rig, tmp_path) -> None:
    copy, times = tmp_path / "copy", {}
    for _ in range(30):
        listed = rig.files()
        times[rig.node.run("INCR", "count")] = rig.node.now_ms
        rig.tick(20)
        shutil.rmtree(copy, ignore_errors=True)
        copy.mkdir()
        for path in filter(lambda each: each.exists(), listed):  # a copy that listed the files 20 s earlier
            shutil.copy(path, copy)
        assert open_catalog(copy).problems == open_catalog(rig.archive).problems == []
        assert len(rig.files("base-*")) <= 6
    (kept,) = open_catalog(rig.archive).ranges()
    assert rig.node.now_ms - 400_000 < kept.times[0] <= rig.node.now_ms - 100_000
    assert kept.segments[0].head.last >= kept.bases[0].number
    assert all(rig.state(AtIndex(index)) == rig.node.states[index] for index in range(kept.first_index, max(times) + 1))


@pytest.mark.parametrize("rig", [{"keep_s": 1}], indirect=True)
def test_archiver_never_prunes_its_only_base_backup(rig) -> None:
    last = rig.node.run("SET", "a", "1")
    rig.restart()
    rig.tick(1800)
    assert (len(rig.files("base-*")), rig.state()) == (1, rig.node.states[last])


@pytest.mark.parametrize("keep", ["7", "0s", "1w", "-1d", "500ms", "1.5"])
def test_archive_retention_option_needs_a_positive_time_with_a_unit(keep, tmp_path, capsys) -> None:
    with pytest.raises(SystemExit):
        main(["archive", "127.0.0.1:1", str(tmp_path), f"--keep={keep}"])
    assert "is not a time of at least 1s with a unit" in capsys.readouterr().err


@pytest.mark.parametrize("origin", ["flag", "variable", "file"])
def test_archive_retention_of_6_capital_m_is_refused_as_ambiguous(origin, tmp_path, capsys, monkeypatch) -> None:
    (tmp_path / "archive.toml").write_text('keep = "6 M"' if origin == "file" else "")
    monkeypatch.setenv("TYPED_RAFT_KEEP", "6M" if origin == "variable" else "")
    options = ["--config", str(tmp_path / "archive.toml"), *(["--keep", "6M"] if origin == "flag" else [])]
    with suppress(SystemExit):
        assert main(["archive", "127.0.0.1:1", str(tmp_path / "new"), *options]) == 2
    assert "'6M' could mean months or minutes: write 186d or 6m" in capsys.readouterr().err


def test_archiver_ends_if_its_thread_for_base_backups_fails(rig, monkeypatch) -> None:
    done = threading.Event()
    monkeypatch.setattr(rig.archiver, "follow", done.wait)
    monkeypatch.setattr(rig.archiver.bases, "step", lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        rig.archiver.run()
    done.set()


def test_archiver_leaves_a_directory_with_other_files_alone(tmp_path, capfd) -> None:
    (tmp_path / "node.json").touch()
    assert main(["archive", "127.0.0.1:1", str(tmp_path)]) == 2
    assert "is neither empty nor an archive" in capfd.readouterr().err
    assert [path.name for path in tmp_path.iterdir()] == ["node.json"]
