"""The caveats printed for a point, so that the states at it are not misread."""

import re
from pathlib import Path

import pytest

from audit.reading.directory import Trails, read
from audit.replaying.caveats import Caveats
from audit.replaying.points import cut_at
from tests.audit.trails import encoded, event, opened
from typed_raft.command import main


@pytest.fixture
def trails(tmp_path: Path) -> Trails:
    """0001 is there from 0 to 9 s, 0002 from 2 to 4 s, and neither hears of the other; their clock was 700 at first."""
    for node, begins, ends in (("0001", 0, 9), ("0002", 2, 4)):
        peers = [peer for peer in ("0001", "0002") if peer != node]
        first = opened(node, peers, at=700.0 + begins, wall=1e9 + begins)
        records = [first, event(node, 700.0 + ends, 1, "node.stopped")]
        (tmp_path / f"{node}.jsonl").write_bytes(encoded(records))
    return read(tmp_path)


def of_replicas(trails: Trails, point: str) -> list[list[str]]:
    cut, remarks = cut_at(trails, point), Caveats(trails)
    return [list(remarks.of_replica(trail, cut)) for trail in trails.nodes]


def of_run(trails: Trails, point: str) -> list[str]:
    return list(Caveats(trails).of_run(cut_at(trails, point)))


BEFORE = ["its trail begins at 2.000 s, after this point: actors are shown in their initial state"]
AFTER = ["its trail ends at 4.000 s, before this point: its last known state is shown"]


@pytest.mark.parametrize(
    ("point", "of_second"),
    [
        ("1", BEFORE),
        ("2", []),
        ("3.5", []),
        ("4", []),
        ("8.5", AFTER),
        ("end", AFTER),
        ("0001.jsonl:2", []),
        ("99", AFTER),
        ("-1", []),
    ],
)
def test_audit_warns_about_a_replica_that_was_not_running_at_the_requested_point(trails, point, of_second) -> None:
    assert of_replicas(trails, point) == [[], of_second]


def test_audit_warns_about_a_requested_point_outside_the_run(trails: Trails) -> None:
    assert of_run(trails, "-1") == [
        "-1 lies before the run, which began at 0: actors are shown in their initial state."
    ]
    assert of_run(trails, "9.5") == ["9.5 lies after the run, which ended at 9.000 s: the final state is shown."]
    for point in ("0", "9", "end", "0002.jsonl:2"):
        assert of_run(trails, point) == []


def test_audit_warns_about_the_clock_offset_of_a_replica(trails: Trails) -> None:
    assert [Caveats(trails).clock(trail) for trail in trails.nodes] == ["its clock was 700.000 when the run began"] * 2


def test_audit_warnings_give_each_machine_its_own_clock_offset(tmp_path: Path) -> None:
    for node, at in (("0001", 100.0), ("0002", 7000.0)):
        peers = [peer for peer in ("0001", "0002") if peer != node]
        (tmp_path / f"{node}.jsonl").write_bytes(encoded([opened(node, peers, at=at)]))
    trails = read(tmp_path)
    assert [Caveats(trails).clock(trail) for trail in trails.nodes] == [
        "its clock was 100.000 when the run began",
        "its clock was 7000.000 when the run began",
    ]


@pytest.mark.parametrize("seed", range(3))
def test_heading_of_a_virtual_run_gives_the_clock_that_the_actors_read(seed, tmp_path, capsys):
    (scenario := tmp_path / "small.json").write_text('{"lifetime": 5, "replicas": 3, "requests": 200, "mix": 0.2}')
    main(["simulate", str(scenario), "--virtual", "--seed", str(seed), "--trails", str(tmp_path)])
    capsys.readouterr()
    main(["audit", "state", str(tmp_path / f"small-{seed}"), "--at", "0.5", "--actor", "consensus"])
    output = capsys.readouterr().out
    zeros, nows = (re.findall(each, output) for each in (r"its clock was ([\d.]+)", r"core\.now: ([\d.]+)"))
    assert len(zeros) == 3
    assert all(0 < float(now) - float(zero) < 0.6 for zero, now in zip(zeros, nows, strict=True))
