"""`python -m audit diff`: how two states differ."""

import json

import pytest

from audit.__main__ import main
from audit.replaying.diff import differences
from audit.replaying.inspection import Plain
from tests.audit.noted_run import NotedRun


def diff(run: NotedRun, *arguments: str) -> int:
    """Run the command, and return its exit code."""
    return main(["diff", str(run.directory), *arguments])


@pytest.mark.parametrize("point", ["end", "2.5", "0000/consensus/100", "0001.jsonl:1"])
@pytest.mark.sweep
def test_actor_state_diff_of_a_point_in_time_with_itself_shows_no_difference(run, capsys, point) -> None:
    assert diff(run, "--at", point, "--to", point) == 0
    lines = [line for line in capsys.readouterr().out.splitlines() if " clock was " not in line]
    assert lines == [
        line for node in ("0000", "0001", "0002") for line in (f"{node}, from {point} to {point}:", "  no difference")
    ]


def test_actor_state_diff_of_a_replica_with_itself_shows_no_difference(
    run: NotedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    assert diff(run, "--at", "end", "--node", "1", "--with", "0001") == 0
    head, clock, *rest = capsys.readouterr().out.splitlines()
    assert (head, rest) == ("0001 and 0001, at end:", ["  no difference"])
    assert clock.startswith("  0001: its clock was ")


def test_actor_state_diff_across_one_delivered_message_shows_only_the_receiving_actor(
    run: NotedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    n = next(n for n in range(2, 50) if run.noted["0001", "log_store", n] != run.noted["0001", "log_store", n - 1])
    took = run.deliveries("0001", "log_store")[n - 1]
    (place,) = [located for located in run.trail("0001").records if located.record is took]
    before = f"{place.file}:{place.line - 1}"
    assert diff(run, "--at", before, "--to", place.place, "--node", "0001") == 0
    head, _, *changes = capsys.readouterr().out.splitlines()
    assert head == f"0001, from {before} to {place.place}:"
    assert len(changes) > 0
    assert all(change.startswith("  log_store  storage.") and " → " in change for change in changes)
    assert diff(run, "--at", before, "--to", place.place, "--node", "0001", "--actor", "consensus") == 0
    assert capsys.readouterr().out.splitlines()[2:] == ["  no difference"]


def test_actor_state_diff_of_two_replicas_shows_their_differing_fields(
    run: NotedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    assert diff(run, "--at", "end", "--node", "0000", "--with", "0001", "--actor", "consensus") == 0
    head, first, second, *changes = capsys.readouterr().out.splitlines()
    assert head == "0000 and 0001, at end:"
    assert first.startswith("  0000: its clock was ")
    assert second.startswith("  0001: its clock was ")
    assert all(change.startswith("  consensus  ") for change in changes)
    assert any(change.startswith("  consensus  core.now: ") for change in changes)


def test_actor_state_diff_warns_once_per_point_outside_the_run(
    run: NotedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    assert diff(run, "--at", "-3", "--to", "99") == 0
    before, after = capsys.readouterr().err.splitlines()
    assert before.startswith("-3 lies before the run")
    assert after.startswith("99 lies after the run")


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        (["--at", "end"], "Either --to POINT or --with REPLICA is required."),
        (
            ["--at", "1", "--to", "2", "--node", "0000", "--with", "0001"],
            "--to and --with cannot be combined.",
        ),
        (["--at", "1", "--with", "0001"], "--with requires --node."),
        (["--at", "1", "--to", "later"], "Invalid point 'later': "),
        (["--at", "1", "--to", "2", "--node", "0009"], "There is no trail of '0009' in "),
        (["--at", "1", "--node", "0000", "--with", "0009"], "There is no trail of '0009' in "),
        (["--at", "1", "--to", "2", "--actor", "brain"], "There is no actor 'brain'; there are "),
    ],
)
def test_actor_state_diff_rejects_invalid_arguments_with_one_line_and_exit_code_2(
    run: NotedRun, capsys: pytest.CaptureFixture[str], arguments: list[str], told: str
) -> None:
    assert diff(run, *arguments) == 2
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err.startswith(told)
    assert captured.err.count("\n") == 1


@pytest.mark.parametrize(
    ("before", "after", "found"),
    [
        ({"term": 1}, {"term": 1}, []),
        ({"term": 1}, {"term": 2}, [("term", "1", "2")]),
        ({"log": {"terms": [1]}}, {"log": {"terms": [1, 2]}}, [("log.terms", "[1]", "[1,2]")]),
        ({"state": [1, None]}, {"state": [2, None]}, [("state", "[1,null]", "[2,null]")]),
        ({"held": []}, {"held": ["a"]}, [("held", "[]", '["a"]')]),
        ({"staged": {"a": 1}}, {"staged": None}, [("staged", '{"a":1}', "null")]),
        (None, {"a": 1}, [("", "null", '{"a":1}')]),
        ({"values": {"k": "v", "l": "w"}}, {"values": {"l": "w"}}, [("values.k", '"v"', "(absent)")]),
        ({"leader": None}, {"leader": "0001"}, [("leader", "null", '"0001"')]),
        ({"of": {"0001": {"a": 1}}}, {"of": {}}, [("of.0001", '{"a":1}', "(absent)")]),
    ],
)
def test_actor_state_diff_shows_each_differing_path_with_both_values(
    before: Plain, after: Plain, found: list[tuple[str, str, str]]
) -> None:
    assert list(differences(before, after)) == found


def entries(first: int, last: int, term: int = 1) -> Plain:
    """A log, as a state shows it."""
    return [{"term": term, "write": {"client": "0010", "MID": f"{index}"}} for index in range(first, last + 1)]


LAST_OF_9 = '{"term":1,"write":{"client":"0010","MID":"9"}}'
LAST_OF_3 = '{"term":1,"write":{"client":"0010","MID":"3"}}'


@pytest.mark.parametrize(
    ("before", "after", "told"),
    [
        (entries(1, 6), entries(4, 9), f"6 items: 3 removed, the last: {LAST_OF_3}; 3 added, the last: {LAST_OF_9}"),
        (entries(1, 6), entries(1, 9), f"9 items: 3 added, the last: {LAST_OF_9}"),
        (entries(4, 9), entries(7, 9), f"3 items: 3 removed, the last: {LAST_OF_9.replace('9', '6')}"),
        (entries(4, 9), [], f"0 items: 6 removed, the last: {LAST_OF_9}"),
        (["one two three", "four"] * 4, ["four", "one two three"] * 4, "8 items: reordered"),
        (["a" * 70], ["a" * 70] * 2, f"2 items: 1 added: {json.dumps('a' * 70)}"),
        (["Eve", "Zoë", "a" * 70, "Gus"], ["Zoë", "a" * 70], '2 items: 2 removed: "Eve","Gus"'),
    ],
)
def test_actor_state_diff_of_long_lists_shows_removed_and_added_items(before: Plain, after: Plain, told: str) -> None:
    """A compacted log is shown as the same log with items removed, not as different at every position."""
    ((path, left, right),) = differences({"log": before}, {"log": after})
    assert isinstance(before, list)
    assert (path, left, right) == ("log", f"{len(before)} item{'' if len(before) == 1 else 's'}", told)


def test_actor_state_diff_shows_only_the_named_fields_and_refuses_an_unknown_one(run, capsys) -> None:
    points = "--at", "0001.jsonl:1", "--to", "end", "--node", "0001"
    assert diff(run, *points, "--field", "core.term", "--field", "core.log") == 0
    paths = {line.split()[1].rstrip(":") for line in capsys.readouterr().out.splitlines()[1:] if "→" in line}
    assert {"core.term", "core.log.commit_index"} <= paths
    assert all(each == "core.term" or each.startswith("core.log.") for each in paths)
    assert diff(run, *points, "--field", "core.rol") == 2
    assert "Did you mean core.role?" in capsys.readouterr().err
