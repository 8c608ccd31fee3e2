"""Membership changes: trails show the members at each moment, and their roles."""

import json
from pathlib import Path

import pytest

from audit.__main__ import main
from audit.page.command import select_records
from audit.page.picture import picture
from audit.reading.directory import read
from tests.audit.trails import Replica, encoded

ABOUT = {"previous": "follower", "reason": "elected"}


def node(name: str, *peers: str) -> Replica:
    """A replica whose trail records configurations."""
    replica = Replica(node=name, peers=peers)
    replica.records[0] |= {"process": f"{name}.1", "storage": "disk"}
    return replica


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """0001 begins alone; 0002 and 0003 join, and one is to learn only; 0001 is removed, and 0002 leads."""
    first, second, third = node("0001"), node("0002", "0001"), node("0003", "0001", "0002")
    steps = (
        (0.0, ("0001",), (), (first,)),
        (1.0, ("0001", "0002"), ("0002",), (first, second)),
        (2.0, ("0001", "0002"), (), (first, second)),
        (3.0, ("0001", "0002", "0003"), ("0003",), (first, second, third)),
        (4.0, ("0002", "0003"), ("0003",), (first, second, third)),
    )
    for at, members, voteless, told in steps:
        for replica in told:
            replica.says(at, "members.replaced", members=members, voteless=voteless)
        if not at:
            first.says(0.1, "role.changed", role="leader", term=1, **ABOUT)
    second.says(4.1, "role.changed", role="leader", term=2, **ABOUT)
    first.says(4.2, "role.changed", role="follower", term=2, previous="leader", reason="a newer term")
    for replica in (first, second, third):
        replica.says(5.0, "node.stopped", "node", signal="SIGTERM")
        replica.write(tmp_path)
    return tmp_path


def test_audit_summary_lists_the_membership_changes(run: Path, capsys) -> None:
    assert main(["summary", str(run)]) == 0, "all of these trails belong together"
    section = capsys.readouterr().out.partition("\nMembers\n")[2].partition("\n\n")[0]
    assert [line.strip() for line in section.splitlines()] == [
        "0.000 s  0001 votes",
        "1.000 s  0002 joins",
        "2.000 s  0002 votes",
        "3.000 s  0003 joins",
        "4.000 s  0001 leaves",
    ]
    main(["summary", str(run), "--json"])
    *_, last = json.loads(capsys.readouterr().out)["summary"]["memberships"]
    assert last == {"at": 4.0, "voters": ["0002"], "learners": ["0003"]}


@pytest.mark.parametrize(
    ("point", "members"),
    [
        ("0.5", "0001 (leader)"),
        ("1.5", "0001 (leader), 0002 (learner)"),
        ("3.5", "0001 (leader), 0002 (follower), 0003 (learner)"),
        ("4.5", "0002 (leader), 0003 (learner)"),
        ("end", "0002 (leader, stopped), 0003 (learner, stopped)"),
    ],
)
def test_audit_state_command_first_prints_the_members_at_the_requested_point(
    run: Path, capsys, point: str, members: str
) -> None:
    assert main(["state", str(run), "--at", point]) == 0
    assert capsys.readouterr().out.partition("\n")[0] == f"Members: {members}"


def test_audit_finds_the_members_in_a_trail_with_events_but_no_messages(run: Path, capsys) -> None:
    """This is the default trail level, at which no actor can be replayed."""
    for file in run.glob("*.jsonl"):
        records = map(json.loads, file.read_text().splitlines())
        said = [{name: value for name, value in each.items() if name != "crc"} for each in records]
        file.write_bytes(encoded([said[0] | {"level": "events"}, *said[1:]]))
    assert main(["state", str(run), "--at", "3.5"]) == 2
    said = capsys.readouterr()
    assert said.out == "Members: 0001 (leader), 0002 (follower), 0003 (learner)\n"
    assert said.err.startswith(
        "There is no state to show: the state of 0001 cannot be reconstructed: its trail, of level 'events'"
    )


@pytest.mark.parametrize("begin", [None, 4.5])
def test_html_report_marks_learners_and_removed_members(run: Path, begin: float | None) -> None:
    drawn = picture(select_records(read(run), begin=begin))
    lanes, _, _, roles, _ = drawn.bands
    last = {drawn.lanes[lane]: drawn.roles[role] for lane, role in zip(lanes, roles, strict=True)}
    assert last == {"0001": "removed", "0002": "leader", "0003": "learner"}


def test_trails_that_only_a_membership_change_links_belong_to_one_run(tmp_path: Path) -> None:
    replicas = node("0001", "0002"), node("0002", "0001"), node("0003", "0004"), node("0004", "0003")
    replicas[0].says(1.0, "members.replaced", members=("0001", "0003"), voteless=())
    for replica in replicas:
        replica.write(tmp_path)
    assert not read(tmp_path).is_damaged


def test_audit_trails_of_another_cluster_are_detected_despite_membership_changes(run: Path, capsys) -> None:
    node("0010", "0011").write(run)
    assert main(["summary", str(run)]) == 1
    assert "(they list different replicas)" in capsys.readouterr().out
