"""Directories with more or less than one run: each file is read or explained, and runs are distinguished."""

import shutil
from pathlib import Path
from typing import Final

import pytest

from audit.reading.directory import ReadError, read
from tests.audit.readings import damage, notes, trail_of, write
from tests.audit.trails import WALL, chatter, encoded, event, opened, replicas
from tests.storage.places import kept

# --- files -----------------------------------------------------------------------------------------------------------


def test_empty_audit_trail_file_is_noted_and_the_others_are_read(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=10)
    write(tmp_path, "0002.jsonl", b"")
    trails = read(tmp_path)
    assert notes(trails)[0] == "0002.jsonl: the file is empty: its records were deleted, or never written."
    assert [trail.name for trail in trails.nodes] == ["0001", "0003"]


def test_audit_trail_file_of_another_format_is_reported_and_the_others_are_read(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=10)
    write(tmp_path, "0002.jsonl", encoded([{"record": "opened", "format": 2, "novel": True}]))
    trails = read(tmp_path)
    assert damage(trails) == ["0002.jsonl: unsupported trail format 2; this version reads format 1."]
    assert [trail.name for trail in trails.nodes] == ["0001", "0003"]


def test_audit_trail_file_without_a_valid_record_is_reported_once(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=10)
    write(tmp_path, "0002.jsonl", b"dear diary,\ntoday\n" * 100)
    trails = read(tmp_path)
    assert damage(trails) == ["0002.jsonl: not a trail file: it contains no valid record."]
    assert [trail.name for trail in trails.nodes] == ["0001", "0003"]


def test_unreadable_audit_trail_file_is_reported(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=10)
    (tmp_path / "0002.jsonl").unlink()
    (tmp_path / "0002.jsonl").mkdir()
    assert damage(read(tmp_path)) == ["0002.jsonl: the file cannot be read: is a directory."]


def test_audit_trail_reader_lists_files_with_other_names_in_one_note(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(1)))
    for number in range(7):
        write(tmp_path, f"notes{number}.txt", b"")
    assert [sentence.partition(": ")[2] for sentence in notes(read(tmp_path))] == [
        "ignored files that are not trails: notes0.txt, notes1.txt, notes2.txt, notes3.txt, notes4.txt and 2 more."
    ]


def test_audit_trail_reader_reports_a_renamed_trail_file_as_damage(tmp_path: Path) -> None:
    write(tmp_path, "0002.jsonl", encoded(trail_of(1)))
    assert damage(read(tmp_path)) == [
        "0002.jsonl:1: the file was written as 0001.jsonl: it has been renamed or copied."
    ]


# --- runs ------------------------------------------------------------------------------------------------------------


WALL_LATER: Final = WALL + 5000


def run_of(directory: Path, names: tuple[str, ...], **of_opened: object) -> None:
    for name in names:
        peers = [peer for peer in names if peer != name]
        write(directory, f"{name}.jsonl", encoded(trail_of(1, name, peers=peers, **of_opened)))


def test_audit_trails_of_different_clusters_are_reported_as_separate_runs(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"))
    run_of(tmp_path, ("00A1", "00A2", "00A3"))
    assert [sentence.partition(": ")[2] for sentence in damage(read(tmp_path))] == [
        "trails of different runs are mixed (they list different replicas): "
        "0001.jsonl, 0002.jsonl, 0003.jsonl belong together; 00A1.jsonl, 00A2.jsonl, 00A3.jsonl belong together."
    ]


def test_audit_trail_reader_reports_a_stray_trail_as_matching_no_other(tmp_path: Path) -> None:
    run_of(tmp_path, ("0003", "0004", "0005"))
    run_of(tmp_path, ("0001", "0002", "0003"))
    (tmp_path / "0005.jsonl").unlink()
    sentence = damage(read(tmp_path))[0]
    assert "0001.jsonl, 0002.jsonl, 0003.jsonl belong together; 0004.jsonl matches no other trail." in sentence


def test_audit_trails_with_different_settings_are_reported_as_separate_runs(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"), settings={"heartbeat_ms": 100})
    other = [opened("0002", ("0001", "0003"), settings={"heartbeat_ms": 50})]
    write(tmp_path, "0002.jsonl", encoded(other))
    assert "their settings differ" in damage(read(tmp_path))[0]


def test_audit_trails_of_nodes_with_different_read_modes_or_without_one_belong_to_one_run(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"), settings={"heartbeat_ms": 100})
    other = [opened("0002", ("0001", "0003"), settings={"heartbeat_ms": 100, "lease_reads": 0})]
    write(tmp_path, "0002.jsonl", encoded(other))
    assert not damage(read(tmp_path))


def test_audit_trails_from_different_times_are_reported_as_separate_runs(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"))
    write(tmp_path, "0002.jsonl", encoded([opened("0002", ("0001", "0003"), wall=WALL_LATER)]))
    (sentence,) = damage(read(tmp_path))
    assert "(they were not written at the same time): 0001.jsonl, 0003.jsonl belong together; 0002.jsonl" in sentence


def test_audit_trails_of_replicas_that_never_overlap_in_time_belong_to_one_long_run(tmp_path: Path) -> None:
    """The first was killed long before the last came; another lived all the while."""
    run_of(tmp_path, ("0001", "0002", "0003"))
    longest = [*trail_of(1, "0002", peers=["0001", "0003"]), event("0002", 6000, 9, "node.stopped", "node")]
    write(tmp_path, "0002.jsonl", encoded(longest))
    late = [opened("0003", ["0001", "0002"], wall=WALL_LATER)]
    write(tmp_path, "0003.jsonl", encoded(late))
    assert read(tmp_path).problems == ()


def test_audit_trails_of_replicas_that_were_all_restarted_without_state_are_of_two_runs(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"))
    for path in sorted(tmp_path.iterdir()):
        peers = [name for name in ("0001", "0002", "0003") if name != path.stem]
        again = trail_of(1, path.stem, peers=peers, incarnation=2, wall=WALL_LATER)
        write(tmp_path, f"{path.stem}.2.jsonl", encoded(again))
    trails = read(tmp_path)
    assert damage(trails) == []
    (said,) = notes(trails)
    assert "all replicas had stopped when a cluster without their state started in 0001.2.jsonl" in said


def test_audit_trails_of_a_single_replica_that_was_restarted_belong_to_one_run(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(1, peers=[], storage="disk")))
    again = trail_of(1, peers=[], storage="disk", incarnation=2, wall=WALL_LATER)
    write(tmp_path, "0001.2.jsonl", encoded(again))
    trails = read(tmp_path)
    assert damage(trails) == []
    assert notes(trails) == ["0001.2.jsonl: all replicas had stopped when 0001 was restarted."]


def test_deleted_audit_trails_are_no_sign_that_all_replicas_had_stopped(tmp_path: Path) -> None:
    for hour, (node, peer, number) in enumerate((("0001", "0002", 3), ("0001", "0002", 4), ("0002", "0001", 7))):
        kept = trail_of(1, node, peers=[peer], storage="disk", incarnation=number, wall=WALL_LATER + 3600 * hour)
        write(tmp_path, f"{node}.{number}.jsonl", encoded(kept))
    assert [each.endswith("is missing.") for each in notes(read(tmp_path))] == [True, True]


def test_audit_trail_of_a_replica_restarted_while_others_ran_belongs_to_their_run(tmp_path: Path) -> None:
    first, second, third = replicas()
    first.says(9, "node.stopped")
    for replica in (first, second, third):
        replica.write(tmp_path)
    again = trail_of(1, "0002", peers=["0001", "0003"], incarnation=2, wall=WALL + 5)
    write(tmp_path, "0002.2.jsonl", encoded(again))
    assert read(tmp_path).problems == ()


def test_audit_trail_reader_notes_replicas_with_different_code_versions(tmp_path: Path) -> None:
    run_of(tmp_path, ("0001", "0002", "0003"))
    write(tmp_path, "0002.jsonl", encoded([opened("0002", ("0001", "0003"), code="f00d")]))
    assert [sentence.partition(": ")[2] for sentence in notes(read(tmp_path))] == [
        "the replicas ran different code: 0001, 0003; 0002."
    ]


# --- nothing to show -------------------------------------------------------------------------------------------------


def test_reading_audit_trails_from_a_missing_directory_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(ReadError, match=r"nowhere: no such directory\.$"):
        read(tmp_path / "nowhere")


def test_reading_audit_trails_from_a_file_instead_of_a_directory_is_an_error(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=1)
    with pytest.raises(ReadError, match=r"0001\.jsonl is a file; specify the directory that holds all trails"):
        read(tmp_path / "0001.jsonl")


def test_reading_a_data_directory_as_an_audit_trail_suggests_the_log_command(tmp_path: Path) -> None:
    for directory in (kept(tmp_path), tmp_path):
        with pytest.raises(
            ReadError, match=r"this is a data directory, not a trail directory; use 'log' to show it\.$"
        ):
            read(directory)


def test_reading_a_directory_without_an_audit_trail_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(ReadError, match=r"no trail found \(expected files such as 0001\.jsonl\)\.$"):
        read(tmp_path)


def test_reading_the_parent_of_an_audit_trail_directory_suggests_the_child(tmp_path: Path) -> None:
    (tmp_path / "run-1").mkdir()
    chatter(tmp_path / "run-1", seed=1, messages=1)
    with pytest.raises(ReadError, match=r"did you mean .*/run-1\?$"):
        read(tmp_path)


def test_directory_with_only_unsupported_audit_trail_formats_is_an_error(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded([opened("0001", (), format=9)]))
    with pytest.raises(ReadError, match=r"no readable trail: 0001\.jsonl: unsupported trail format 9; this"):
        read(tmp_path)


def test_directory_with_only_empty_audit_trail_files_is_an_error(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", b"")
    with pytest.raises(ReadError, match=r"no readable trail: 0001\.jsonl: the file is empty"):
        read(tmp_path)


def test_audit_trails_can_be_read_from_a_copy_of_their_directory(tmp_path: Path) -> None:
    """Nothing in a trail names where it lies."""
    (tmp_path / "here").mkdir()
    chatter(tmp_path / "here", seed=1, messages=5)
    shutil.copytree(tmp_path / "here", tmp_path / "there")
    assert read(tmp_path / "there").nodes == read(tmp_path / "here").nodes
