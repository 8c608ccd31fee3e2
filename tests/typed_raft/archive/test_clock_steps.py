"""Steps of the cluster's clock: restores to a time, and pruning."""

import json
import tarfile
from pathlib import Path

import pytest
from msgspec.structs import replace

from messages.entry import Entry
from messages.members import Configuration
from messages.versions import NEWEST
from protocol.archiving.log_protocol import Position
from server.backup.format import BackupError
from tests.layout import ROOT
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.files import ArchivedEntry, entry_rows, write_segment
from typed_raft.archive.targets import find_state
from typed_raft.archive.times import AtTime, parse_target, time_text
from typed_raft.command import main

DAY_S = 86_400


def excursion(rig, seconds: int) -> tuple[int, int]:
    """Let the clock be wrong for one write, and return the index and the time of that."""
    rig.node.step_clock(seconds)
    written = rig.node.run("SET", "k", "during"), rig.node.now_ms
    rig.tick(4)
    rig.node.step_clock(-seconds)
    rig.tick()
    return written


@pytest.mark.parametrize("seconds", [DAY_S, -DAY_S])
@pytest.mark.parametrize("is_merged", [False, True])
def test_times_before_and_after_a_clock_excursion_are_restored(rig, seconds, is_merged, capsys) -> None:
    times = {rig.node.run("SET", "k", "before"): rig.node.now_ms}
    rig.tick()
    excursion(rig, seconds)
    times |= {rig.node.run("SET", "k", "after"): rig.node.now_ms}
    rig.node.run("FLUSHALL")
    rig.tick(600 if is_merged else 1)
    assert all(rig.state(AtTime(unix_ms + 50)) == rig.node.states[index] for index, unix_ms in times.items())
    assert rig.events().count("archive.clock_step") == 2
    assert main(["verify", str(rig.archive)]) == 0
    assert capsys.readouterr().out.count("The cluster's clock jumped") == 2
    assert main(["catalog", str(rig.archive), "--json"]) == 0
    listing = json.loads(capsys.readouterr().out)
    assert [each["index"] for each in listing["clock_steps"]] == [2, 3]
    assert listing["ranges"][0]["last_time"] == time_text(rig.node.now_ms)


def test_time_that_the_clock_showed_twice_is_refused_with_both_indexes(rig) -> None:
    first, unix_ms = excursion(rig, 60)
    with pytest.raises(BackupError, match=f"could mean --until {first} or a moment that is not archived"):
        rig.state(AtTime(unix_ms))
    second = rig.node.run("SET", "k", "after")
    rig.tick(60)
    with pytest.raises(BackupError, match=f"could mean --until {first} or --until {second}. The cluster's clock"):
        rig.state(AtTime(unix_ms))


def test_time_that_the_clock_skipped_is_refused_with_the_index_of_the_step(rig) -> None:
    skipped_ms = rig.node.now_ms + 2000
    excursion(rig, DAY_S)
    with pytest.raises(BackupError, match=r"never showed\. .* forward .* after entry 1\. .* back .* after entry 2\."):
        rig.state(AtTime(skipped_ms))


def test_time_between_an_unobserved_excursion_and_the_next_write_is_refused(rig) -> None:
    early, early_ms = rig.node.run("SET", "k", "early"), rig.node.now_ms
    before = rig.node.run("SET", "k", "before")
    rig.tick()
    rig.node.step_clock(DAY_S)
    during = rig.node.run("SET", "k", "during")
    rig.node.step_clock(-DAY_S)
    idle_ms = rig.node.now_ms + 60_000
    rig.node.now_ms += 120_000
    rig.node.run("FLUSHALL")
    rig.restart()
    rig.tick()
    with pytest.raises(BackupError, match=f"could mean --until {before} or --until {during}. The cluster's clock"):
        rig.state(AtTime(idle_ms))
    assert rig.state(AtTime(early_ms + 50)) == rig.node.states[early]


def test_idle_time_after_an_unobserved_excursion_is_no_step_forward(rig) -> None:
    rig.tick()
    for step_s in (DAY_S, -DAY_S):
        rig.node.step_clock(step_s)
        last = rig.node.run("INCR", "n")
    idle_ms = rig.node.now_ms + 60_000
    rig.node.now_ms += 120_000
    rig.restart()
    for _ in range(3):
        rig.tick()
    with pytest.raises(BackupError, match=f"could mean --until {last - 2} or --until {last}"):
        rig.state(AtTime(idle_ms))


def test_time_after_a_step_back_does_not_include_a_later_write_without_a_time(rig) -> None:
    rig.tick()
    rig.node.step_clock(-DAY_S)
    rig.node.run("SET", "k", "first")
    first_ms = rig.node.now_ms
    rig.node.run("FLUSHALL", has_time=False)
    for _ in range(3):
        rig.tick()
    with pytest.raises(BackupError, match="has no time"):
        rig.state(AtTime(first_ms + 50))


def test_step_in_an_archive_of_0_3_0_is_found_although_its_entries_have_no_times(rig, capsys) -> None:
    head, now_ms = open_catalog(rig.archive).latest, rig.node.now_ms
    ahead_ms = now_ms + 1000 * DAY_S
    for received_ms in None, now_ms + 5000, now_ms + 9000:  # a reading of the wrong time, and two writes after it
        entries = [] if received_ms is None else [ArchivedEntry(1, 0, ahead_ms, received_ms, [("o/name", "value")])]
        number, end = head.last + 1, Position(index=head.end.index + len(entries), term=1)
        head = replace(head, first=number, last=number, after=head.end, end=end, until_ms=ahead_ms, since_ms=None)
        write_segment(rig.options.store, head, entry_rows(entries))
    assert main(["verify", str(rig.archive)]) == 1
    assert "by release 0.3.0 across a clock step" in capsys.readouterr().out
    with pytest.raises(BackupError, match="could mean --until 1 or --until 2"):
        rig.state(AtTime(now_ms + 7000))


def test_write_that_a_reading_of_the_time_overtakes_is_no_clock_step(rig) -> None:
    rig.node.run("SET", "k", "first")
    rig.tick()
    rig.node.now_ms -= 300
    index, unix_ms = rig.node.run("SET", "k", "executed before the reading"), rig.node.now_ms
    rig.tick()
    assert rig.state(AtTime(unix_ms + 100)) == rig.node.states[index]
    assert "archive.clock_step" not in rig.events()


@pytest.mark.parametrize("name", ["clock_step_0_3_0", "clock_step_recorded", "clock_step_unseen"])
def test_stored_archive_with_a_clock_step_is_verified_and_never_gives_old_data(name, tmp_path, capsys) -> None:
    with tarfile.open(Path(ROOT, "tests", "released", f"{name}.tar.xz")) as file:
        file.extractall(tmp_path)
    archive, is_recorded = str(tmp_path / "archive"), name != "clock_step_0_3_0"
    assert main(["verify", archive]) == (0 if is_recorded else 1)
    said = capsys.readouterr().out
    assert ("jumped back" in said, "by release 0.3.0 across a clock step" in said) == (True, not is_recorded)
    found, times = {}, json.loads((tmp_path / "times.json").read_text())
    for moment, time in times.items():
        code = main(["export", archive, "-", "--format", "jsonl", "--until", time])
        output = capsys.readouterr()
        found[moment] = json.loads(output.out)["value"] if code == 0 else "could mean --until" in output.err
    # The archive of 0.3.0 does not show when the clock jumped forward, so even the time before that is ambiguous.
    assert found == {moment: moment if is_recorded and moment != "during" else True for moment in times}
    assert main(["export", archive, "-", "--format", "jsonl", "--until", "2"]) == 0
    assert json.loads(capsys.readouterr().out)["value"] == "before"
    assert open_catalog(archive).ranges()[0].times[1] < parse_target(times["during"]).unix_ms


def run_for(rig, seconds: int) -> None:
    for _ in range(seconds // 3600):
        rig.node.run("INCR", "count")
        rig.tick(3600)


@pytest.mark.parametrize("rig", [{"keep_s": 7 * DAY_S}], indirect=True)
@pytest.mark.parametrize("days", [30, -30])
@pytest.mark.parametrize("wrong", ["cluster", "archiver", "both", "both, after a restart"])
def test_clock_excursion_deletes_no_base_backup(rig, days, wrong) -> None:
    run_for(rig, 3 * 3600)
    for sign in (1, -1):
        bases = rig.files("base-*")
        rig.node.step_clock(0 if wrong == "archiver" else sign * days * DAY_S)
        rig.wall_error_s += 0 if wrong == "cluster" else sign * days * DAY_S
        if "restart" in wrong:
            rig.restart()
        run_for(rig, 3 * 3600)
        assert set(bases) < set(rig.files("base-*"))


@pytest.mark.parametrize("rig", [{"keep_s": 7200}], indirect=True)
def test_pruning_continues_after_a_clock_excursion_and_logs_each_base_backup(rig) -> None:
    excursion(rig, 3650 * DAY_S)
    rig.node.step_clock(3650 * DAY_S)
    rig.tick(600)
    rig.node.step_clock(-3650 * DAY_S)
    early = rig.files("base-*")
    run_for(rig, DAY_S + 5 * 3600)
    assert 3 <= len(rig.files("base-*")) <= 5
    deletions = "".join(each for each in rig.log if each.event == "archive.deleted")
    assert all(f"Deleted {each.name}" in deletions or f", {each.name}" in deletions for each in early)
    assert "because the last 2 hours can be restored from base-" in deletions


def test_restore_to_a_time_leaves_out_a_later_change_of_the_data_version(rig) -> None:
    index, unix_ms = rig.node.run("SET", "k", "before"), rig.node.now_ms + 100
    rig.node.now_ms += 200
    rig.tick(0)
    rig.node.commit(Entry(term=rig.node.term, configuration=Configuration(members=(), next=1, version=NEWEST)))
    rig.node.run("SET", "k", "after")
    rig.tick()
    assert find_state(open_catalog(str(rig.archive)), AtTime(unix_ms)).last_index == index


def test_time_before_an_unobserved_excursion_into_the_past_does_not_include_its_write(rig) -> None:
    before = rig.node.run("SET", "k", "before")
    rig.tick()
    idle_ms = rig.node.now_ms + 60_000
    rig.node.now_ms += 120_000
    rig.node.step_clock(-DAY_S)
    during = rig.node.run("FLUSHALL")
    rig.node.step_clock(DAY_S)
    after, after_ms = rig.node.run("SET", "k", "after"), rig.node.now_ms
    rig.restart()
    rig.tick()
    rig.tick()
    with pytest.raises(BackupError, match=f"could mean --until {during} or --until {before}. The cluster's clock"):
        rig.state(AtTime(idle_ms))
    assert rig.state(AtTime(after_ms)) == rig.node.states[after]


@pytest.mark.parametrize("is_busy", [False, True])
def test_only_the_time_between_two_readings_is_refused_after_an_observed_step_back(rig, is_busy) -> None:
    before = rig.node.run("SET", "k", "before")
    rig.tick()
    read_ms = rig.node.now_ms
    rig.node.now_ms += 800
    rig.node.step_clock(-60)
    last = rig.node.run("FLUSHALL")
    rig.tick(0)
    if is_busy:
        rig.node.now_ms = read_ms
        last = rig.node.run("SET", "k", "after")
    rig.tick(600)
    with pytest.raises(BackupError, match=f"could mean --until {last} or --until {before}. The cluster's clock"):
        rig.state(AtTime(read_ms + 500))
    assert rig.state(AtTime(read_ms + 2000)) == rig.node.states[last]
