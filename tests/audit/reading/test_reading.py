"""Reading intact and damaged trails: as much as possible is read, and every problem is reported."""

from pathlib import Path

import pytest

from audit.reading.directory import Severity, Trails, read
from audit.reading.files import trail_file
from audit.reading.lines import LineDecoder
from audit.reading.records import Did, Event, Opened, Took
from tests.audit.readings import damage, notes, trail_of, write
from tests.audit.trails import WALL, chatter, did, encoded, event, opened, took


def deliveries(trails: Trails) -> list[int]:
    """The sequence numbers that were read of the first replica."""
    return [each.record.n for each in trails.nodes[0].records if isinstance(each.record, Took)]


# --- as replicas write it --------------------------------------------------------------------------------------------


def test_audit_trail_reader_decodes_every_kind_of_record(tmp_path: Path) -> None:
    records = [
        opened("0001", ()),
        event("0001", 0.1, 1, "role.changed", role="leader", level="warning"),
        took("0001", 0.2, 2, "consensus", 1, "Start", {"at": 0.2}, ("socket_reader", 7)),
        did("0001", 0.3, 3, "log_store", 1, "storage", "sync", {}),
    ]
    write(tmp_path, "0001.jsonl", encoded(records))
    trails = read(tmp_path)
    first, second, third, fourth = (located.record for located in trails.nodes[0].records)
    assert isinstance(first, Opened)
    assert isinstance(second, Event)
    assert isinstance(third, Took)
    assert isinstance(fourth, Did)
    assert (second.event, second.level, second.actor, second.fields) == (
        "role.changed",
        "warning",
        "consensus",
        {"role": "leader"},
    )
    assert (third.by, bytes(third.message)) == (("socket_reader", 7), b'{"at":0.2}')
    assert trails.problems == ()


def test_audit_trail_record_carries_its_line_number_and_position(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(2)))
    located = read(tmp_path).nodes[0].records
    assert [(each.place, each.position) for each in located] == [
        ("0001.jsonl:1", 0),
        ("0001.jsonl:2", 1),
        ("0001.jsonl:3", 2),
    ]


def test_audit_trail_reader_finds_an_undamaged_trail_complete_and_without_gaps(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=30)
    trails = read(tmp_path)
    assert trails.problems == ()
    assert [(trail.name, trail.is_complete_from_start, trail.has_gaps, trail.cut_off) for trail in trails.nodes] == [
        ("0001", True, False, False),
        ("0002", True, False, False),
        ("0003", True, False, False),
    ]


def test_audit_trail_reader_reads_rotated_files_in_order_as_one_trail(tmp_path: Path) -> None:
    records = trail_of(11)
    write(tmp_path, "0001.jsonl", encoded(records[:3]))
    for part in range(2, 11):
        write(tmp_path, f"0001.part{part}.jsonl", encoded([opened("0001", (), part=part), records[part + 1]]))
    trails = read(tmp_path)
    assert trails.problems == ()
    assert deliveries(trails) == list(range(1, 12))
    assert [each.position for each in trails.nodes[0].records] == list(range(len(trails.nodes[0].records)))


def test_each_process_of_a_restarted_replica_has_an_audit_trail_of_its_own(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(2, storage="sqlite")))
    write(tmp_path, "0001.2.jsonl", encoded(trail_of(3, storage="sqlite", incarnation=2, wall=WALL + 1)))
    trails = read(tmp_path)
    assert [each.sentence for each in trails.problems] == ["all replicas had stopped when 0001 was restarted."]
    assert [(trail.node, trail.incarnation, len(trail.records)) for trail in trails.nodes] == [
        ("0001", 1, 3),
        ("0001", 2, 4),
    ]


@pytest.mark.parametrize("name", ["0001.jsonl", "00A1.2.jsonl", "0001.part2.jsonl", "FFF0.12.part34.jsonl"])
def test_audit_trail_file_name_parses_and_formats_back(name: str) -> None:
    file = trail_file(name)
    assert file is not None
    assert file.name == name


@pytest.mark.parametrize(
    "name", ["1.jsonl", "00a1.jsonl", "0001.json", "0001.1.jsonl", "0001.part1.jsonl", "0001.02.jsonl", "x0001.jsonl"]
)
def test_audit_trail_reader_does_not_take_files_with_other_names_for_trails(name: str) -> None:
    assert trail_file(name) is None


# --- lines -----------------------------------------------------------------------------------------------------------


def test_audit_trail_reader_does_not_report_an_unfinished_last_line_as_damage(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(3))[:-30])
    trails = read(tmp_path)
    assert notes(trails) == ["0001.jsonl:4: the last line is incomplete: the replica was killed while writing it."]
    assert damage(trails) == []
    assert deliveries(trails) == [1, 2]
    assert trails.nodes[0].cut_off
    assert not trails.nodes[0].has_gaps


def test_audit_trail_reader_accepts_a_last_line_without_a_newline_as_complete(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(3))[:-1])
    trails = read(tmp_path)
    assert trails.problems == ()
    assert deliveries(trails) == [1, 2, 3]


def test_audit_trail_reader_reports_one_changed_byte_at_exactly_its_line_and_keeps_the_record(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(6)).replace(b'"at":0.3}', b'"at":0.4}'))
    trails = read(tmp_path)
    assert damage(trails) == ["0001.jsonl:4: checksum mismatch: this line was changed, or lines before it are missing."]
    assert deliveries(trails) == [1, 2, 3, 4, 5, 6]
    assert trails.nodes[0].damaged == {3}
    assert trails.nodes[0].has_gaps


@pytest.mark.parametrize("offset", range(-20, -1))
def test_audit_trail_reader_reports_a_changed_checksum_as_damage_at_that_line_only(tmp_path: Path, offset: int) -> None:
    lines = encoded(trail_of(6)).splitlines(keepends=True)
    changed = bytearray(lines[3])
    changed[offset] = ord("7") if changed[offset] != ord("7") else ord("8")
    lines[3] = bytes(changed)
    write(tmp_path, "0001.jsonl", b"".join(lines))
    (sentence,) = damage(read(tmp_path))
    assert sentence.startswith("0001.jsonl:4: ")


@pytest.mark.sweep
def test_audit_trail_checksum_covers_every_byte_of_every_line(tmp_path: Path) -> None:
    """Whichever byte is changed, the line in which it stands is named, and no line after it."""
    content = encoded(trail_of(3))
    for offset in range(len(content)):
        if content[offset] == ord("\n"):
            continue
        changed = bytearray(content)
        changed[offset] ^= 1
        write(tmp_path, "0001.jsonl", bytes(changed))
        line = content.count(b"\n", 0, offset) + 1
        trails = read(tmp_path)
        places = {problem.place for problem in trails.problems if problem.severity is Severity.DAMAGE}
        assert f"0001.jsonl:{line}" in places or (line == 1 and places == {"0001.jsonl"}), offset
        assert places <= {f"0001.jsonl:{line}", "0001.jsonl"}, offset


def test_audit_trail_reader_reports_missing_line_at_its_position(tmp_path: Path) -> None:
    lines = encoded(trail_of(6)).splitlines(keepends=True)
    del lines[3]
    write(tmp_path, "0001.jsonl", b"".join(lines))
    assert damage(read(tmp_path)) == [
        "0001.jsonl:4: checksum mismatch: this line was changed, or lines before it are missing.",
        "0001.jsonl:4: delivery 3 of consensus is missing before this line.",
    ]


def test_audit_trail_reader_reports_swapped_lines_as_damage(tmp_path: Path) -> None:
    lines = encoded(trail_of(6)).splitlines(keepends=True)
    lines[3], lines[4] = lines[4], lines[3]
    write(tmp_path, "0001.jsonl", b"".join(lines))
    trails = read(tmp_path)
    assert {problem.place for problem in trails.problems} == {f"0001.jsonl:{line}" for line in (4, 5, 6)}


@pytest.mark.parametrize("bad", [b"", b"no json", b"[]", b'{"record":"lament"}', b'{"a":' * 5000, b"\xff\xfe\x00"])
def test_audit_trail_reader_reports_an_invalid_line_as_damage_and_continues(tmp_path: Path, bad: bytes) -> None:
    lines = encoded(trail_of(6)).splitlines(keepends=True)
    lines[3] = bad + b"\n"
    write(tmp_path, "0001.jsonl", b"".join(lines))
    trails = read(tmp_path)
    (sentence,) = damage(trails)
    assert sentence.startswith("0001.jsonl:4: invalid record: ")
    assert deliveries(trails) == [1, 2, 4, 5, 6]
    assert trails.nodes[0].has_gaps


def test_audit_trail_damage_message_includes_the_decoder_error(tmp_path: Path) -> None:
    lines = encoded(trail_of(6)).splitlines(keepends=True)
    lines[3], lines[4] = b"no json\n", b"[]\n"
    write(tmp_path, "0001.jsonl", b"".join(lines))
    malformed, other = damage(read(tmp_path))
    assert malformed == "0001.jsonl:4: invalid record: JSON is malformed: invalid character (byte 4)."
    assert other.startswith("0001.jsonl:5: invalid record: expected ")


def test_audit_trail_reader_names_the_first_of_very_many_damaged_lines_and_counts_the_others() -> None:
    lines = LineDecoder("0001.jsonl")
    for _ in range(1000):
        lines.take(b"nonsense")
    assert len(lines.problems) == 21
    assert str(lines.problems[-1]) == "0001.jsonl: 980 more lines of this file are damaged."


# --- what is missing -------------------------------------------------------------------------------------------------


def test_audit_trail_reader_reports_missing_deliveries_with_their_numbers(tmp_path: Path) -> None:
    records = trail_of(9)
    del records[4:7]
    write(tmp_path, "0001.jsonl", encoded(records))
    trails = read(tmp_path)
    assert damage(trails) == ["0001.jsonl:5: deliveries 4 to 6 of consensus are missing before this line."]
    assert trails.nodes[0].has_gaps


def test_audit_trail_reader_reports_missing_first_delivery(tmp_path: Path) -> None:
    records = trail_of(3)
    del records[1]
    write(tmp_path, "0001.jsonl", encoded(records))
    assert damage(read(tmp_path)) == ["0001.jsonl:2: delivery 1 of consensus is missing before this line."]


def test_audit_trail_reader_reports_deliveries_out_of_order(tmp_path: Path) -> None:
    records = trail_of(6)
    records[3], records[4] = records[4], records[3]
    write(tmp_path, "0001.jsonl", encoded(records))
    assert "0001.jsonl:5: delivery 3 of consensus comes after its delivery 4." in damage(read(tmp_path))


def test_audit_trail_reader_does_not_report_records_dropped_under_overload_as_damage(tmp_path: Path) -> None:
    records = trail_of(9)
    records[4:7] = [event("0001", 0.4, 4, "trail.shed", "node", count=5)]
    write(tmp_path, "0001.jsonl", encoded(records))
    trails = read(tmp_path)
    assert damage(trails) == []
    assert notes(trails) == ["0001.jsonl: the replica dropped 5 records that it could not write fast enough."]
    assert (trails.nodes[0].shed, trails.nodes[0].has_gaps) == (5, True)


def test_audit_trail_reader_reports_damage_if_more_records_are_missing_than_were_dropped_under_overload(
    tmp_path: Path,
) -> None:
    records = trail_of(9)
    records[4:7] = [event("0001", 0.4, 4, "trail.shed", "node", count=2)]
    write(tmp_path, "0001.jsonl", encoded(records))
    assert damage(read(tmp_path)) == ["0001.jsonl:6: deliveries 4 to 6 of consensus are missing before this line."]


def later_part(number: int) -> bytes:
    return encoded([opened("0001", (), part=number), took("0001", 9, 9, "consensus", 9 * number, "Start", {"at": 9})])


def test_audit_trail_reader_reports_a_missing_rotated_file_as_damage(tmp_path: Path) -> None:
    write(tmp_path, "0001.jsonl", encoded(trail_of(17)))
    write(tmp_path, "0001.part2.jsonl", later_part(2))
    write(tmp_path, "0001.part5.jsonl", later_part(5))
    trails = read(tmp_path)
    assert damage(trails) == ["0001.part5.jsonl: parts 3 to 4 before this file are missing."]
    assert trails.nodes[0].is_complete_from_start
    assert trails.nodes[0].has_gaps


def test_audit_trail_reader_does_not_report_files_deleted_by_rotation_as_damage(tmp_path: Path) -> None:
    """The first part is kept, the oldest others go."""
    write(tmp_path, "0001.jsonl", encoded(trail_of(2)))
    write(tmp_path, "0001.part3.jsonl", later_part(3))
    trails = read(tmp_path)
    assert notes(trails) == [
        "0001.part3.jsonl: part 2 before this file is missing, probably deleted by trail rotation."
    ]
    assert damage(trails) == []
    assert trails.nodes[0].has_gaps


def test_audit_trail_reader_notes_missing_beginning_of_a_trail(tmp_path: Path) -> None:
    later = [opened("0001", (), part=3), took("0001", 9, 9, "consensus", 77, "Start", {"at": 9})]
    write(tmp_path, "0001.part3.jsonl", encoded(later))
    trails = read(tmp_path)
    assert notes(trails) == [
        "0001.part3.jsonl: the beginning (parts 1 to 2) is missing, so the replica cannot be replayed."
    ]
    assert damage(trails) == []
    assert not trails.nodes[0].is_complete_from_start
    assert not trails.nodes[0].has_gaps


def test_audit_trail_reader_notes_missing_trail_of_a_replica(tmp_path: Path) -> None:
    chatter(tmp_path, seed=1, messages=10)
    (tmp_path / "0002.jsonl").unlink()
    assert [sentence.partition(": ")[2] for sentence in notes(read(tmp_path))] == [
        "no trail found for 0002, which was part of the cluster."
    ]


def test_audit_trail_reader_notes_a_missing_trail_of_an_earlier_process_of_a_replica(tmp_path: Path) -> None:
    write(tmp_path, "0001.3.jsonl", encoded(trail_of(1, incarnation=3)))
    missing = "0001.3.jsonl: 0001.2.jsonl, the trail of the previous run of 0001, is missing."
    assert missing in notes(read(tmp_path))


def test_audit_trail_reader_loses_only_the_first_line_if_that_is_damaged(tmp_path: Path) -> None:
    content = encoded(trail_of(3))
    write(tmp_path, "0001.jsonl", b"{" + content)
    trails = read(tmp_path)
    assert [sentence.partition(": ")[0] for sentence in damage(trails)] == ["0001.jsonl:1", "0001.jsonl"]
    assert deliveries(trails) == [1, 2, 3]
    assert trails.nodes[0].opened is None
    assert not trails.nodes[0].is_complete_from_start
