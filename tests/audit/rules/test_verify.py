"""`python -m audit verify`: what it says of whole runs, and with which exit code."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from actors.settings import Settings
from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.records import Took
from audit.replaying.replay import Replay
from messages.ids import NodeId
from tests.audit import sealing, stories
from tests.audit.recorded_cluster import RecordedCluster
from tests.sizes import sized
from trail import Rotation
from util.version import VERSION

QUICK = Settings(start_wait_ms=0, start_wait_per_peer_ms=0)
Verify = Callable[..., tuple[int, str]]


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """The trails of a short story."""
    stories.short(tmp_path)
    return tmp_path


@pytest.fixture
def verify(capsys: pytest.CaptureFixture[str]) -> Verify:
    """The exit code of the command, and its output."""

    def of(directory: Path, *options: str) -> tuple[int, str]:
        code = main(["verify", str(directory), *options])
        return code, capsys.readouterr().out

    return of


def elected(directory: Path, *, rotation: Rotation | None = None, quiet: tuple[NodeId, ...] = ()) -> Path:
    """Three replicas that elect a leader, and nothing else."""
    cluster = RecordedCluster(directory, 3, 1, QUICK, rotation=rotation or Rotation(), quiet=quiet)
    cluster.run(3.0)
    cluster.close()
    return directory


def forge(path: Path, change: Callable[[list[bytes]], list[bytes]]) -> None:
    """Change the lines of a file, and make its checksums right again."""
    sealing.write_sealed(path, change(sealing.lines(path)))


# --- runs in which nothing is wrong -----------------------------------------------------------------------------


def test_audit_verify_passes_a_correct_run(run: Path, verify: Verify) -> None:
    code, output = verify(run)
    assert code == 0
    counts = re.search(r"Verdict: all held \(([\d,]+) records of 3 replicas read, ([\d,]+) replayed\)", output)
    assert counts is not None
    recorded = [line for path in run.iterdir() for line in sealing.lines(path)]
    assert int(counts[1].replace(",", "")) == len(recorded)
    traced = sum(line.startswith((b'{"record":"took"', b'{"record":"did"')) for line in recorded)
    assert int(counts[2].replace(",", "")) == traced
    assert output.count("all match the trail") == 3
    assert "BROKEN" not in output


@pytest.mark.parametrize("seed", range(20, 20 + sized(6)))
def test_audit_verify_passes_runs_with_injected_faults(seed: int, tmp_path: Path, verify: Verify) -> None:
    stories.told(tmp_path, seed, trouble_s=10.0)
    code, output = verify(tmp_path)
    assert code == 0, output


def test_simulation_with_the_same_seed_writes_the_same_audit_trails(tmp_path: Path) -> None:
    """What is found in them can be found again."""
    for name in ("once", "again"):
        (tmp_path / name).mkdir()
        stories.short(tmp_path / name)
    for path in (tmp_path / "once").iterdir():
        assert path.read_bytes() == (tmp_path / "again" / path.name).read_bytes()


def test_audit_verify_passes_a_trail_rotated_into_many_files(tmp_path: Path, verify: Verify) -> None:
    elected(tmp_path, rotation=Rotation(part_bytes=5_000))
    assert len(list(tmp_path.glob("*.part*.jsonl"))) > 5
    assert verify(tmp_path)[0] == 0


def test_audit_verify_checks_the_trail_of_a_killed_replica_up_to_its_last_whole_line(run: Path, verify: Verify) -> None:
    path = run / "0001.jsonl"
    path.write_bytes(path.read_bytes()[:-300])
    code, output = verify(run)
    assert code == 0, output
    assert re.search(r"^  0001  .* all match the trail; killed: its last line is incomplete$", output, re.MULTILINE)


def test_audit_verify_notes_a_different_code_version_without_failing(run: Path, verify: Verify) -> None:
    path = run / "0002.jsonl"
    forge(path, lambda lines: [re.sub(rb'"code":"\w+"', b'"code":"0ld0c0de"', lines[0]), *lines[1:]])
    code, output = verify(run)
    assert code == 0
    assert "The trails of 0002 were written by a different code version, which may cause divergences." in output


def recorded_by(release: str, run: Path, pattern: bytes = b"^", replacement: bytes = b"") -> None:
    """Attribute the trails to other code of `release`, and make one more change in their first lines."""

    def change(lines: list[bytes]) -> list[bytes]:
        first = re.sub(rb'"version":"[^"]+","code":"\w+"', b'"version":"%s","code":"0ld"' % release.encode(), lines[0])
        return [re.sub(pattern, replacement, first), *lines[1:]]

    for path in run.glob("0*.jsonl"):
        forge(path, change)


OTHER_HEARTBEAT = rb'"heartbeat_ms":\d+', b'"heartbeat_ms":37'
UNKNOWN_SETTING = rb'"settings":\{', b'"settings":{"haste":1,'


@pytest.mark.parametrize("change", [OTHER_HEARTBEAT, UNKNOWN_SETTING], ids=["divergence", "unknown setting"])
def test_audit_verify_takes_a_difference_from_another_release_for_no_fault(run: Path, verify: Verify, change) -> None:
    recorded_by("0.1.0", run, *change)
    code, output = verify(run, "--json")
    report = json.loads(output)
    assert (code, report["divergences"], report["failures"], report["violations"]) == (3, [], [], [])
    assert any("Release 0.1.0 recorded this run." in (each["stopped"] or "") for each in report["replicas"].values())


def test_audit_verify_blames_no_replica_of_another_release_for_an_exception_in_replay(run, verify, monkeypatch) -> None:
    recorded_by("0.1.0", run)
    deliver = Replay.deliver
    last = [each.record for each in read(run).nodes[0].records if isinstance(each.record, Took)][-1]
    monkeypatch.setattr(Replay, "deliver", lambda replay, took: 1 / 0 if took == last else deliver(replay, took))
    code, output = verify(run)
    assert (code, "FAILED" in output, "Use that release" in output) == (3, False, True)
    assert re.search(r"In the replay, 0000 failed, handling .*ZeroDivisionError", output)


def test_audit_verify_reports_a_divergence_of_edited_code_of_this_release(run: Path, verify: Verify) -> None:
    recorded_by(VERSION, run, *OTHER_HEARTBEAT)
    code, output = verify(run)
    assert (code, "DIVERGED" in output, "Use that release" in output) == (1, True, False)


def test_audit_verify_names_no_release_for_a_trail_that_none_can_replay(tmp_path: Path, verify: Verify) -> None:
    recorded_by("0.1.0", elected(tmp_path, quiet=(NodeId("0002"),)))
    code, output = verify(tmp_path)
    assert (code, "Use that release" in output) == (3, False)


# --- runs of which something is missing -------------------------------------------------------------------------


def test_audit_verify_reports_an_incomplete_check_if_a_replicas_trail_is_missing(run: Path, verify: Verify) -> None:
    (run / "0002.jsonl").unlink()
    code, output = verify(run)
    assert code == 3
    assert "not fully checked: 0002 left no trail" in output
    assert "Verdict: nothing wrong was found, but the check is incomplete (" in output


def test_audit_verify_does_not_replay_a_trail_without_messages(tmp_path: Path, verify: Verify) -> None:
    code, output = verify(elected(tmp_path, quiet=(NodeId("0001"),)))
    assert code == 3
    not_run = "0 records of 0 actors replayed; stopped early: its trail is of level 'events', which records no messages"
    assert f"  0001  {not_run}" in output
    assert "not fully checked: For 0001, its trail was written at level events, without messages" in output


def test_audit_verify_of_trails_without_messages_exits_with_3(tmp_path: Path, verify: Verify) -> None:
    everybody = (NodeId("0000"), NodeId("0001"), NodeId("0002"))
    code, output = verify(elected(tmp_path, quiet=everybody))
    assert code == 3
    assert ", 0 replayed)" in output


def test_audit_verify_reports_an_incomplete_check_if_the_trail_dropped_records(run: Path, verify: Verify) -> None:
    event = '{"record":"event","at":9.0,"clock":0,"node":"0001","event":"trail.shed","level":"warning","actor":"node"'

    def shed(lines: list[bytes]) -> list[bytes]:
        return [*lines[:200], sealing.unsealed(f'{event},"count":20'), *lines[220:]]

    forge(run / "0001.jsonl", shed)
    code, output = verify(run)
    assert code == 3, output
    assert "stopped early: records are missing from 0001.jsonl:201 on: the replica dropped them under load" in output


# --- runs in which something is wrong ---------------------------------------------------------------------------


def fail(lines: list[bytes]) -> list[bytes]:
    """The replica fails at the end, as it says, in its log store."""
    taken = [json.loads(line) for line in lines if b'"actor":"log_store","n":' in line and b'"took"' in line[:16]]
    at, clock, n = taken[-1]["at"], json.loads(lines[-1])["clock"], taken[-1]["n"]
    event = f'{{"record":"event","at":{at},"clock":{clock},"node":"0001","event":"node.failed","level":"critical"'
    words = f'"actor":"node","handling":["log_store",{n}],"error":"OSError(28)","traceback":"..."'
    return [*lines[:-1], sealing.unsealed(f"{event},{words}")]


def test_audit_verify_fails_for_a_replica_that_failed(run: Path, verify: Verify) -> None:
    forge(run / "0001.jsonl", fail)
    code, output = verify(run)
    assert code == 1
    assert re.search(
        r"^FAILED  0001 failed, handling delivery \d+ of log_store \(\w+\): OSError\(28\) \(0001\.jsonl:\d+\)$",
        output,
        re.MULTILINE,
    )
    assert re.search(r"^First divergence: log_store of 0001, delivery \d+ \(\w+\)$", output, re.MULTILINE)


def lie(lines: list[bytes]) -> list[bytes]:
    """Another vote than the one that was saved."""
    place = next(place for place, line in enumerate(lines) if b"save_hard_state" in line)
    return [*lines[:place], re.sub(rb'"term":\d+', b'"term":7', lines[place]), *lines[place + 1 :]]


def test_audit_verify_shows_a_divergence_with_its_context(run: Path, verify: Verify) -> None:
    forge(run / "0001.jsonl", lie)
    code, output = verify(run)
    assert code == 1
    shown = output[output.index("First divergence") : output.index("Rules:")].splitlines()
    assert re.fullmatch(r"First divergence: log_store of 0001, delivery 1 \(SaveHardState\)", shown[0])
    assert re.fullmatch(r'  handling  0001\.jsonl:\d+  {"term":1,"voted_for":".*"}', shown[1])
    assert re.fullmatch(r'  recorded  log_store calls storage\.save_hard_state {"term":7,"voted_for":".*"}', shown[2])
    assert re.fullmatch(r'  replayed  log_store calls storage\.save_hard_state {"term":1,"voted_for":".*"}', shown[3])
    place = re.fullmatch(r"  shown by  (0001\.jsonl:\d+); the records around it:", shown[4])
    assert place is not None
    around = shown[5:]
    assert len(around) == 13
    assert [line for line in around if line.startswith("    > ")] == [around[6]]
    assert around[6].startswith(f"    > {place[1]}  log_store 1 did storage.save_hard_state ")


def test_audit_verify_around_option_sets_the_records_shown_around_a_divergence(run: Path, verify: Verify) -> None:
    forge(run / "0001.jsonl", lie)
    _, output = verify(run, "--around", "1")
    around = output[output.index("the records around it:") : output.index("Rules:")].splitlines()[1:]
    assert len(around) >= 3
    assert [line[4] for line in around[:3]] == [" ", ">", " "]


def test_audit_verify_exits_with_2_for_a_negative_around_option(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["verify", str(run), "--around", "-3"]) == 2
    captured = capsys.readouterr()
    assert (captured.out, captured.err) == ("", "--around -3: the number of records must not be negative.\n")


def test_audit_verify_names_the_replay_divergences_of_all_replicas(run: Path, verify: Verify) -> None:
    for name in ("0000", "0001"):
        forge(run / f"{name}.jsonl", lie)
    _, output = verify(run)
    assert output.count("First divergence: ") == output.count("Another divergence: ") == 1


def test_audit_verify_reports_trail_damage_before_other_findings(run: Path, verify: Verify) -> None:
    lines = sealing.lines(run / "0001.jsonl")
    lines[99] = lines[99].replace(b'"node":"0001"', b'"node":"0002"')
    sealing.write(run / "0001.jsonl", lines)
    code, output = verify(run)
    assert code == 1
    assert output.startswith("DAMAGED  0001.jsonl:100: checksum mismatch")
    assert "stopped early: the record at 0001.jsonl:100 is damaged" in output


@pytest.mark.parametrize(
    ("change", "verdict"),
    [
        (lambda lines: lines, "the trail is damaged; as far as it can be read, all held ("),
        (fail, "NOT all held ("),
    ],
)
def test_audit_verify_distinguishes_trail_damage_from_replica_faults(
    run: Path, verify: Verify, change: Callable[[list[bytes]], list[bytes]], verdict: str
) -> None:
    forge(run / "0001.jsonl", change)
    path = run / "0002.jsonl"
    path.write_bytes(path.read_bytes() + b"nonsense\n")
    code, output = verify(run)
    assert code == 1
    assert output.splitlines()[-1].startswith(f"Verdict: {verdict}")


def test_audit_verify_of_a_directory_without_a_trail_exits_with_2(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", str(tmp_path)]) == 2
    captured = capsys.readouterr()
    assert captured.out == ""
    assert captured.err == f"{tmp_path}: no trail found (expected files such as 0001.jsonl).\n"


# --- for machines -----------------------------------------------------------------------------------------------


def test_audit_verify_json_reports_a_passing_run(run: Path, verify: Verify) -> None:
    code, output = verify(run, "--json")
    report = json.loads(output)
    assert (report["held"], report["code"]) == (True, code) == (True, 0)
    assert set(report["replicas"]) == {"0000", "0001", "0002"}
    assert sum(replica["replayed"] for replica in report["replicas"].values()) == report["replayed"] > 0
    assert all(report[name] == [] for name in ("divergences", "failures", "violations", "problems", "unchecked"))


def test_audit_verify_json_reports_divergences_failures_and_violations(run: Path, verify: Verify) -> None:
    forge(run / "0001.jsonl", lie)
    forge(run / "0001.jsonl", fail)
    code, output = verify(run, "--json")
    report = json.loads(output)
    assert (report["held"], report["code"], code) == (False, 1, 1)
    (divergence,) = report["divergences"]
    assert (divergence["node"], divergence["guilty"]) == ("0001", "log_store of 0001, delivery 1 (SaveHardState)")
    assert re.fullmatch(r"0001\.jsonl:\d+", divergence["at"])
    assert divergence["expected"] != divergence["got"]
    assert len(report["failures"]) == 1
    assert {"rule", "sentence", "places"} <= set(report["violations"][0])
