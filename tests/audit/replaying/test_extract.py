"""`audit extract` turns a range of an actor's deliveries into a test that passes until the actor changes."""

import contextlib
import shlex
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from actors.log_store import LogStore
from actors.state_machine import StateMachine
from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.files import ReadError
from audit.reading.records import Took
from audit.reading.trails import NodeTrail
from audit.replaying.extract import extract_range, generate_test
from messages.log_store import Append
from messages.state_machine import Apply
from tests.audit.extracted import outcome
from tests.audit.noted_run import NotedRun
from tests.audit.trails import Replica, encoded, event, opened
from tests.layout import ROOT
from tests.sizes import sampled

ACTORS = ("consensus", "election_timer", "log_store", "replicator/0001", "socket_reader", "state_machine")


@pytest.fixture
def trail(run: NotedRun) -> NodeTrail:
    """The trail of a replica with an eventful run."""
    return run.trail("0000")


def extracted(trail: NodeTrail, actor: str, first: int = 1, last: int | None = None) -> str:
    """The source of a test."""
    return generate_test(extract_range(trail, actor, first, last))


# --- it holds ---


@pytest.mark.sweep
@pytest.mark.parametrize("actor", ACTORS)
def test_test_generated_from_all_deliveries_of_an_audit_trail_passes(trail: NodeTrail, actor: str) -> None:
    assert outcome(extracted(trail, actor)) is None


@pytest.mark.parametrize("actor", ACTORS)
def test_test_generated_from_a_late_range_of_an_audit_trail_passes(trail: NodeTrail, run: NotedRun, actor: str) -> None:
    taken = len(run.deliveries("0000", actor))
    for first, last in ((taken // 2, taken // 2 + 3), (taken, taken), (2, 2)):
        source = extracted(trail, actor, first, last)
        assert outcome(source) is None
        assert source.count("\n    # delivery ") == last - first + 1


@pytest.mark.processes
def test_test_generated_from_an_audit_trail_passes_lint_and_runs_under_pytest(run, tmp_path, capsys) -> None:
    """The project's own lint rules for tests apply, except S108: the file names the checkout, which may be in /tmp."""
    for number, actor in enumerate(("consensus", "socket_reader")):
        command = ["extract", str(run.directory), "--node", "0000", "--actor", actor, "--from", "3", "--to", "200"]
        assert main([*command, "-o", str(tmp_path / f"test_{number}.py")]) == 0
    assert capsys.readouterr().out.startswith(f"Wrote {tmp_path / 'test_0.py'}; run it with: ")
    for tool in (
        ["ruff", "check", "--ignore", "S108", "--config", str(ROOT / "pyproject.toml")],
        ["ruff", "format", "--check", "--config", str(ROOT / "pyproject.toml")],
        ["mypy", "--config-file", str(ROOT / "mypy.ini")],
        ["pytest", "-q", "-p", "no:cacheprovider", "-c", str(ROOT / "pyproject.toml")],
    ):
        done = subprocess.run(
            [sys.executable, "-m", *tool, str(tmp_path)], cwd=ROOT, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr


# --- it fails ---


def test_test_generated_from_an_audit_trail_fails_when_the_actor_behaves_differently(trail, monkeypatch) -> None:
    source = extracted(trail, "state_machine")
    right = StateMachine._apply

    def apply_less(machine: StateMachine, message: Apply) -> None:
        right(machine, message)
        machine._state._values.clear()

    monkeypatch.setattr(StateMachine, "_apply", apply_less)
    error = outcome(source)
    assert error is not None
    assert str(error).startswith("delivery ")


def test_test_generated_from_an_audit_trail_fails_when_the_actor_raises(
    trail: NodeTrail, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = extracted(trail, "log_store")

    def fail(store: LogStore, message: Append) -> None:
        raise AssertionError("nothing is appended")

    monkeypatch.setattr(LogStore, "_append", fail)
    assert str(outcome(source)) == "nothing is appended"


@pytest.mark.parametrize("place", [0, 7, -1])
def test_test_generated_from_an_audit_trail_fails_when_an_input_message_is_changed(
    trail: NodeTrail, place: int
) -> None:
    """Entries of another term are written, early in the stretch or at its end."""
    lines = extracted(trail, "log_store").splitlines()
    appends = [number for number, line in enumerate(lines) if line.startswith("    ('Append'")]
    changed = appends[place]
    assert '"term":' in lines[changed]
    lines[changed] = lines[changed].replace('"entries":[{"term":', '"entries":[{"term":1', 1)
    assert outcome("\n".join(lines)) is not None


def test_test_generated_from_an_audit_trail_expects_the_recorded_output_not_the_current_one(
    trail: NodeTrail, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The extracting code differs from the recorded one: its extra message is a failure, not an expectation."""
    right = LogStore._append

    def append_and_sync(store: LogStore, message: Append) -> None:
        right(store, message)
        store._storage.sync()

    monkeypatch.setattr(LogStore, "_append", append_and_sync)
    assert outcome(extracted(trail, "log_store")) is not None
    monkeypatch.undo()
    assert outcome(extracted(trail, "log_store")) is None


# --- the end of a trail ---


@pytest.mark.sweep
@pytest.mark.parametrize("actor", ACTORS)
def test_test_generated_from_an_audit_trail_passes_wherever_the_trail_ends(trail: NodeTrail, actor: str) -> None:
    """Outputs that the trail no longer shows are expected as the actor produces them now."""
    held = 0
    for count in sampled(range(40, 700, 7), every=3):
        ended = replace(trail, records=trail.records[:count])
        with contextlib.suppress(ReadError):  # that actor has taken nothing yet
            source = extracted(ended, actor)
            assert outcome(source) is None, count
            held += 1
    assert held > 10


def small(tmp_path: Path, *, cut: int = 0) -> NodeTrail:
    """A log store that is told to append twice; of what it did for that, the last `cut` records are not there."""
    replica = Replica(node="0001", peers=["0002", "0003"])
    replica.records[0] = opened("0001", ["0002", "0003"], settings={})
    for after in (0, 1):
        entries = [{"term": 1, "write": None}]
        n = replica.takes(
            0.1, "log_store", "Append", ("consensus", after + 1), term=1, after=after, entries=entries, report=True
        )
        replica.does(0.1, "log_store", n, "storage", "append", entries=entries)
        replica.takes(0.2, "consensus", "Appended", ("log_store", n), term=1, last_log_index=n, last_log_term=1)
    if cut:
        del replica.records[-cut:]
    replica.write(tmp_path)
    (trail,) = read(tmp_path).nodes
    return trail


@pytest.mark.parametrize("cut", [0, 1, 2])
def test_test_generated_from_an_audit_trail_that_ends_mid_delivery_passes(tmp_path: Path, cut: int) -> None:
    source = extracted(small(tmp_path, cut=cut), "log_store")
    assert outcome(source) is None
    assert source.count("'Appended'") == source.count("('append'") == 2


@pytest.mark.parametrize(("missing", "why"), [(2, "a port is done with before the next message"), (3, "told earlier")])
def test_test_extraction_does_not_treat_a_missing_record_as_the_end_of_the_audit_trail(tmp_path, missing, why) -> None:
    whole = small(tmp_path)
    records = [located for located in whole.records if located.position != missing]
    assert outcome(extracted(replace(whole, records=records), "log_store")) is not None, why
    assert outcome(extracted(replace(whole, records=records, has_gaps=True), "log_store")) is None, "records were shed"


def test_test_extraction_does_not_excuse_a_missing_actor_output_before_the_last_delivery(tmp_path: Path) -> None:
    """Nothing later is known of that port, but the actor has taken its next message since."""
    replica = Replica(node="0001", peers=["0002", "0003"])
    replica.records[0] = opened("0001", ["0002", "0003"], settings={})
    append: dict[str, object] = {"term": 1, "after": 0, "entries": [], "report": False}
    replica.takes(0.1, "log_store", "Append", ("consensus", 1), **append)
    read_entries = {"peer": "0002", "term": 1, "first": 1, "needed": 1, "count_max": 1, "bytes_max": 1}
    replica.takes(0.2, "log_store", "ReadEntries", ("consensus", 2), **read_entries)
    replica.write(tmp_path)
    (trail,) = read(tmp_path).nodes
    assert "delivery 1" in str(outcome(extracted(trail, "log_store")))


# --- what cannot be extracted ---


@pytest.mark.parametrize(
    ("arguments", "told"),
    [
        (["--node", "0009", "--actor", "consensus"], "There is no trail of '0009' in "),
        (
            ["--node", "0000", "--actor", "brain"],
            "The trail of 0000 has no delivery to 'brain'; its actors: consensus, ",
        ),
        (["--node", "0000", "--actor", "consensus", "--from", "0"], "The trail of 0000 holds deliveries 1 to "),
        (
            ["--node", "0000", "--actor", "consensus", "--from", "9", "--to", "8"],
            "--from 9 must not be greater than --to 8.",
        ),
        (["--node", "0000", "--actor", "consensus", "--to", "99999"], "The trail of 0000 holds deliveries 1 to "),
    ],
)
def test_test_extraction_rejects_an_unknown_node_actor_or_range_with_exit_code_2(
    run: NotedRun, tmp_path: Path, capsys: pytest.CaptureFixture[str], arguments: list[str], told: str
) -> None:
    assert main(["extract", str(run.directory), *arguments, "-o", str(tmp_path / "test_it.py")]) == 2
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err.startswith(told)
    assert captured.err.count("\n") == 1
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("first", "last", "wrong"), [(9999, None, 9999), (1, 9999, 9999), (0, 5, 0), (-3, None, -3)])
def test_test_extraction_out_of_range_names_the_available_deliveries(
    run: NotedRun, trail: NodeTrail, first: int, last: int | None, wrong: int
) -> None:
    there = len(run.deliveries("0000", "consensus"))
    with pytest.raises(ReadError) as refused:
        extract_range(trail, "consensus", first, last)
    assert (
        str(refused.value) == f"The trail of 0000 holds deliveries 1 to {there} of consensus: {wrong} is out of range."
    )


def test_test_extraction_reports_a_delivery_missing_before_the_range(trail: NodeTrail) -> None:
    records = [
        each
        for each in trail.records
        if not (isinstance(each.record, Took) and (each.record.actor, each.record.n) == ("consensus", 7))
    ]
    gap = replace(trail, records=records)
    with pytest.raises(
        ReadError, match=r"^The trail of 0000 lacks delivery 7 of consensus: choose an earlier range\.$"
    ):
        extract_range(gap, "consensus", 9, 10)
    assert extract_range(gap, "consensus", 2, 6).last == 6


def test_test_extraction_does_not_overwrite_a_file(
    run: NotedRun, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "test_it.py"
    file.write_text("mine")
    command = ["extract", str(run.directory), "--node", "0000", "--actor", "election_timer", "-o", str(file)]
    assert main(command) == 2
    assert capsys.readouterr().err == f"Cannot write the test to {file}: file exists.\n"
    assert file.read_text() == "mine"


def test_extracted_test_file_is_named_after_actor_node_and_range_by_default(
    run: NotedRun, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    command = [
        "extract",
        str(run.directory),
        "--node",
        "0000",
        "--actor",
        "replicator/0001",
        "--from",
        "2",
        "--to",
        "4",
    ]
    assert main(command) == 0
    assert [file.name for file in tmp_path.iterdir()] == ["test_replicator_0001_of_0000_from_2_to_4.py"]


def test_test_extraction_refuses_an_audit_trail_without_its_beginning(trail: NodeTrail) -> None:
    with pytest.raises(ReadError, match="The beginning of the trail of 0000 is missing"):
        extracted(replace(trail, is_complete_from_start=False), "consensus")


def test_test_extraction_refuses_a_damaged_record(tmp_path: Path) -> None:
    whole = small(tmp_path)
    for position in (1, 2, 3):
        with pytest.raises(ReadError, match=rf"the record at 0001\.jsonl:{position + 1} is damaged"):
            extracted(replace(whole, damaged=frozenset({position})), "log_store")


def test_test_extraction_refuses_an_audit_trail_without_messages(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    records = [opened(level="events", settings={}), event("0001", 1.0, 1, "node.stopped")]
    (tmp_path / "0001.jsonl").write_bytes(encoded(records))
    assert main(["extract", str(tmp_path), "--node", "0001", "--actor", "consensus"]) == 2
    assert "its actors: none (its trail level records no messages).\n" in capsys.readouterr().err


@pytest.mark.processes
@pytest.mark.parametrize("has_pytest", [True, False])
def test_printed_command_runs_the_test_in_any_folder(run, tmp_path, capsys, monkeypatch, has_pytest) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("audit.replaying.extract.find_spec", lambda _: has_pytest)
    assert main(["extract", str(run.directory), "--node", "0000", "--actor", "consensus", "--to", "5"]) == 0
    command = shlex.split(capsys.readouterr().out.partition("run it with: ")[2])
    assert ("pytest" in command) == has_pytest
    assert "1 passed" in subprocess.run(command, capture_output=True, text=True, check=True).stdout
