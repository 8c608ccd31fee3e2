"""Points of a run: their syntax, and the records before each."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from audit.reading.directory import Trails, read
from audit.reading.files import ReadError
from audit.reading.merge import merged
from audit.reading.records import Did, Located, Took
from audit.reading.times import times_of
from audit.replaying.points import Cut, cut_at, find_trail
from messages.codec import stamp_of
from tests.audit.noted_run import NotedRun
from tests.audit.trails import Replica, encoded, opened, replicas, took


@pytest.fixture
def small(tmp_path: Path) -> Trails:
    """One message from 0001 to 0002, which answers; then both go on."""
    one, two = replicas(2)
    sender = one.takes(0.1, "consensus", "Start", at=0.1)
    question = one.sends(0.2, "consensus", sender, "question", "0002")
    listener = two.hears(0.3, question)
    answer = two.sends(0.4, "consensus", listener, "answer", "0001")
    two.says(0.45, "term.advanced")
    one.hears(0.5, answer)
    for replica in (one, two):
        replica.says(0.9, "node.stopped")
        replica.write(tmp_path)
    return read(tmp_path)


def counts(trails: Trails, point: str) -> tuple[int, ...]:
    """How many records of each replica lie before the point."""
    cut = cut_at(trails, point)
    return tuple(len([*cut.of(trail)]) for trail in trails.nodes)


@pytest.mark.parametrize(
    ("point", "expected"),
    [
        ("end", (6, 6)),
        ("0", (1, 1)),
        ("0.2", (3, 1)),
        ("0.25", (3, 1)),
        ("0.3", (3, 3)),
        ("0.45", (3, 5)),
        ("1000", (6, 6)),
        ("-1", (0, 0)),
        ("0001.jsonl:1", (1, 0)),
        ("0001.jsonl:3", (3, 1)),
        ("0002.jsonl:2", (3, 2)),
        ("0001/consensus/1", (2, 0)),
        ("0002/socket_reader/1", (3, 2)),
        ("0002/consensus/1", (3, 3)),
        ("0001/socket_reader/1", (4, 6)),
        ("0001/consensus/2", (5, 6)),
    ],
)
def test_audit_accepts_a_time_a_record_a_delivery_or_the_end_as_a_point_in_the_run(small, point, expected) -> None:
    assert counts(small, point) == expected


@pytest.mark.parametrize(
    "point",
    [
        "0001.jsonl:0",
        "0001.jsonl:7",
        "0001.jsonl:" + "9" * 5000,
        "0003.jsonl:1",
        "0001.part2.jsonl:1",
        "0001/consensus/0",
        "0001/consensus/3",
        "0001/consensus/" + "9" * 5000,
        "0001/nobody/1",
        "0003/consensus/1",
        "0001.2/consensus/1",
        "",
        "soon",
        "1,5",
        "1e3",
        "nan",
        "0001",
        "0001/consensus",
        "consensus/1",
        "0001/consensus/-1",
        "runs/0001.jsonl:1",
        "0001.jsonl:\u0661",
        "END",
    ],
)
def test_audit_reports_an_invalid_or_missing_point_in_the_run_in_one_line(small: Trails, point: str) -> None:
    with pytest.raises(ReadError) as error:
        cut_at(small, point)
    sentence = str(error.value)
    assert point[:20] in sentence
    assert sentence.endswith(".")
    assert "\n" not in sentence
    assert len(sentence) < 300


def received(cut: Cut, trails: Trails) -> Iterator[int]:
    """The stamps of all datagrams that were received before the point."""
    for trail in trails.nodes:
        for located in cut.of(trail):
            if isinstance(located.record, Took) and located.record.type == "Datagrams":
                for payload in msgspec.json.decode(located.record.message)["payloads"]:
                    if stamp := stamp_of(payload.encode()):
                        yield stamp


@pytest.mark.sweep
def test_cut_through_all_audit_trails_at_a_record_is_causally_consistent(run: NotedRun) -> None:
    """Whatever was received before the point was sent before it; and nothing of a replica is left out in between."""
    records = [located for trail in run.trails.nodes for located in trail.records]
    for located in records[::40]:
        cut = cut_at(run.trails, located.place)
        sent = {
            each.record.clock
            for trail in run.trails.nodes
            for each in cut.of(trail)
            if isinstance(each.record, Did) and each.record.port == "datagrams"
        }
        assert sent.issuperset(received(cut, run.trails))
        assert cut.last(run.trail(located.record.node)) is located


def test_cut_through_all_audit_trails_at_a_later_record_contains_the_earlier_cut(run: NotedRun) -> None:
    before = {trail.name: 0 for trail in run.trails.nodes}
    for located in merged(run.trails)[::100]:
        cut = cut_at(run.trails, located.place)
        assert all(before[name] <= count for name, count in cut.counts.items())
        assert sum(before.values()) < sum(cut.counts.values())
        before = cut.counts


def test_cut_through_all_audit_trails_at_a_time_ends_before_the_first_later_record(run: NotedRun) -> None:
    since_start = times_of(run.trails).since_start

    def is_later(located: Located) -> bool:
        return since_start(located.record) > 2.5

    cut = cut_at(run.trails, "2.5")
    for trail in run.trails.nodes:
        assert not any(map(is_later, cut.of(trail)))
        assert is_later(trail.records[cut.counts[trail.name]])


def test_point_in_the_run_can_name_a_record_of_a_restarted_replica(tmp_path: Path) -> None:
    for number, file in ((1, "0001.jsonl"), (2, "0001.2.jsonl")):
        records = [opened(incarnation=number), took("0001", 1.0, number, "consensus", 1, "Start", {"at": 1.0})]
        (tmp_path / file).write_bytes(encoded(records))
    trails = read(tmp_path)
    assert counts(trails, "0001/consensus/1") == (2, 0)
    assert counts(trails, "0001.2/consensus/1") == (2, 2)
    assert counts(trails, "0001.2.jsonl:2") == (2, 2)


def test_point_in_the_run_may_name_an_actor_with_a_slash_in_its_name(tmp_path: Path) -> None:
    replica = Replica(node="0001", peers=["0002", "0003"])
    replica.takes(0.1, "replicator/0002", "StepDown")
    replica.says(0.2, "node.stopped")
    replica.write(tmp_path)
    assert counts(read(tmp_path), "0001/replicator/0002/1") == (2,)


def test_audit_error_for_an_unknown_replica_lists_the_available_trails(small: Trails) -> None:
    assert find_trail(small, "0002") is small.nodes[1]
    with pytest.raises(ReadError, match=r"There is no trail of '0009' in .*; available: 0001, 0002\."):
        find_trail(small, "0009")


def test_replica_with_an_empty_audit_trail_has_no_records_in_any_cut_through_the_trails(small: Trails) -> None:
    silent = replace(small.nodes[1], node="0003", records=[])
    trails = replace(small, nodes=(*small.nodes, silent))
    assert [*cut_at(trails, "0001.jsonl:2").of(silent)] == [*cut_at(trails, "end").of(silent)] == []


def test_point_in_a_later_audit_trail_file_includes_all_earlier_files_of_that_trail(tmp_path: Path) -> None:
    for part, file in ((1, "0001.jsonl"), (2, "0001.part2.jsonl"), (3, "0001.part3.jsonl")):
        start = took("0001", float(part), part, "consensus", part, "Start", {"at": 1.0})
        (tmp_path / file).write_bytes(encoded([opened(part=part, at=part - 0.5, clock=part - 1), start]))
    trails = read(tmp_path)
    assert [counts(trails, f"0001.part2.jsonl:{line}") for line in (1, 2)] == [(3,), (4,)]
    assert counts(trails, "0001/consensus/3") == (6,)
