"""The replicas' trails and the network trail agree on each datagram, or verify reports where they differ."""

import re
import shutil
from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from audit.reading.directory import read
from audit.rules.delivery.fingerprints import is_intact
from audit.rules.invariants import Rule
from audit.rules.verify import BROKEN, HELD, Verdict, verify
from messages.codec import stamp_of
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import Buffers, Corrupt, Delay, Duplicate, KillLeader, Restart, Slow
from simulator.virtual import simulate
from trail.network.display import as_json
from trail.network.events import FILE, DatagramForged

TROUBLED = Config(
    lifetime=5,
    replicas=3,
    requests=150,
    mix=0.4,
    start_wait=3.0,
    drops=0.1,
    durable=True,
    virtual=Virtual(),
    extra_events=(
        Duplicate(time=0.1),
        Corrupt(time=1.0),
        Delay(time=1.5),
        Restart(time=2.5),
        Buffers(time=3.0, datagrams=1),
        KillLeader(time=4.0),
    ),
)


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Messages were lost, damaged, doubled and late, sockets were full, and processes ended and came back."""
    directory = tmp_path_factory.mktemp("troubled")
    simulate(TROUBLED, 4, trails=directory)
    return directory


def test_replica_and_network_trails_agree_under_all_network_faults(run: Path) -> None:
    verdict = verify(read(run))
    assert (verdict.code, verdict.violations) == (HELD, ())


def test_audit_verify_explains_a_datagram_delivered_but_never_read(tmp_path: Path) -> None:
    slow = (Buffers(time=0.5, datagrams=1), Slow(time=0.5, rate=0.5, max_ms=50.0), KillLeader(time=3.0))
    simulate(msgspec.structs.replace(TROUBLED, extra_events=slow), 1, trails=tmp_path)
    verdict = verify(read(tmp_path))
    assert verdict.code == HELD
    reason = "never read: perhaps still in flight at the end, or its receive buffer was full"
    assert any(remark.endswith(reason) for remark in verdict.remarks)


def changed(run: Path, directory: Path, change: Callable[[str], str], marks: str) -> Verdict:
    """The verdict on a copy; in the second half of the network's trail, the first line with `marks` differs."""
    shutil.copytree(run, directory, dirs_exist_ok=True)
    lines = (directory / FILE).read_text().splitlines(keepends=True)
    place = next(n for n, line in enumerate(lines) if n > len(lines) // 2 and re.search(marks, line))
    lines[place] = change(lines[place])
    (directory / FILE).write_text("".join(lines))
    return verify(read(directory))


@pytest.mark.parametrize(
    ("marks", "old", "new"),
    [
        ('"datagram.sent"', r".*\n", ""),
        ('"datagram.sent".*"fate":"under way"', '"fate":"under way"', '"fate":"dropped"'),
        ('"datagram.sent".*"fate":"dropped"', '"fate":"dropped"', '"fate":"delivered"'),
        ('"datagram.sent".*"term":', r'"term":(\d+)', r'"term":9\1'),
        ('"datagram.sent".*"dst":"0001","type"', '"dst":"0001","type"', '"dst":"0002","type"'),
        ('"request.answered".*"type":"ok"', '"type":"ok"', '"type":"fail"'),
        ('"request.sent"', r".*\n", ""),
    ],
)
def test_audit_flags_a_changed_network_trail_line_as_a_violation(
    run: Path, tmp_path: Path, marks: str, old: str, new: str
) -> None:
    verdict = changed(run, tmp_path, lambda line: re.sub(old, new, line, count=1), marks)
    assert verdict.code == BROKEN
    assert {violation.rule for violation in verdict.violations} == {Rule.TRAILS_AGREE}


def test_audit_reports_a_damaged_network_trail_line_as_damage_and_not_as_a_violation(run: Path, tmp_path: Path) -> None:
    verdict = changed(run, tmp_path, lambda _: "rubbish\n", "datagram.sent")
    assert (verdict.code, verdict.violations) == (BROKEN, ())
    assert verdict.trails.is_damaged


def test_run_without_a_network_trail_passes_verification(run: Path, tmp_path: Path) -> None:
    shutil.copytree(run, tmp_path, dirs_exist_ok=True)
    (tmp_path / FILE).unlink()
    assert verify(read(tmp_path)).code == HELD


def test_unread_empty_datagram_is_no_violation(run: Path, tmp_path: Path) -> None:
    def after_an_empty_one(line: str) -> str:
        forged = DatagramForged(at=msgspec.json.decode(line)["at"], dst="0001", message=as_json(b""))
        return f"{msgspec.json.encode(forged).decode()}\n{line}"

    verdict = changed(run, tmp_path, after_an_empty_one, "datagram.sent")
    assert verdict.code == HELD
    assert "1 datagram delivered to 0001 and never read: an empty datagram only wakes the reader" in verdict.remarks


def test_damage_that_a_replica_accepts_still_counts_as_damage() -> None:
    sent = (
        b'{"clock":718,"crc":"dbe44e44","src":"0004","dst":"0001","leader":"0001","type":"append_accepted","term":1,'
        b'"match_index":71,"commit_index":69,"at":30945.568375592,"disk":"","introduced":true}'
    )
    damaged = sent.replace(b"disk", b"dmsk")  # the field had its default value
    assert (stamp_of(damaged), is_intact(damaged), is_intact(sent)) == (718, False, True)
