"""Short runs with real processes: a conforming program passes, and each misbehaviour is detected."""

import json
import math
import sys
from pathlib import Path

import msgspec
import pytest

from simulator.real.processes import command_of
from simulator.report.report import Report
from simulator.run import scheduling_delay
from simulator.run.run import Run
from simulator.scenarios.events import Flood, Hostile, KillLeader, KillNonLeader, Pause, Restart, Resume
from tests.other_systems import give_small_buffers
from tests.simulator.real_runs import FLOOR, MISBEHAVING, misbehave, run, short
from tests.simulator.replicas.misbehaving import FAREWELLS
from tests.simulator.stage import broken

pytestmark = pytest.mark.processes


def happened(report: Report) -> list[str]:
    """Return the journal's events."""
    return [entry.text for entry in report.journal]


def test_baseline_replica_passes_a_simulation_with_real_processes() -> None:
    report = run(short(value_size=30_000), command_of(FLOOR))
    assert report.passed, broken(report)
    assert report.failures == 0
    assert report.traffic.by_type["copy"] == 2 * report.requests.puts
    assert all(replica.cpu_s is not None and replica.exit_ms is not None for replica in report.replicas)


def test_correct_replica_process_passes_a_simulation_with_kills_and_pauses() -> None:
    events = (KillNonLeader(time=0.1), Pause(time=0.2, replica="leader"), Resume(time=0.4))
    report = misbehave("", short(*events))
    assert report.passed, broken(report)
    assert [text.split()[0] for text in happened(report)] == ["0000", "killed", "paused", "resumed"]
    assert report.answers.max_ms > 100


def test_simulator_counts_requests_at_a_killed_leader_separately() -> None:
    report = misbehave("", short(KillLeader(time=0.4), Pause(time=0.3, replica="0000")))
    assert report.requests.unanswered_killed > 0
    assert report.failovers[-1].cause == "killed"
    assert report.failovers[-1].took_ms is None


@pytest.mark.parametrize("after_s", [0.0, 0.2])
def test_replica_process_restarted_by_the_simulator_sends_hello_and_is_reachable_under_its_name(after_s: float) -> None:
    def is_copied(run: Run) -> bool:
        puts = [each for each in run.clients.requests if each.kind == "put"]
        is_answered = not run.workload.unsent and not run.clients.in_flight
        return is_answered and run.router.traffic.by_type["copied"] >= len(puts) + 20

    restart = Restart(time=0.1, replica="0001", after_s=after_s)
    report = run(short(restart, Flood(time=0.55, requests=40)), command_of(FLOOR), until=is_copied)
    assert report.passed, broken(report)
    assert [(each.state, each.restarts) for each in report.replicas] == [("ended", 0), ("ended", 1), ("ended", 0)]
    assert all(each.ready_ms is not None and each.exit_code is not None for each in report.replicas)
    assert report.traffic.by_type["copied"] >= report.requests.puts + 20
    assert happened(report)[:3] == [
        "0000 leads",
        "killed 0001, which did not lead",
        "0001 is started again",
    ]


def test_simulator_reads_the_messages_of_an_exiting_process_before_it_starts_its_successor() -> None:
    restart = Restart(time=0.1, replica="0001", after_s=0.0)
    report = misbehave("says_much_at_its_end", short(restart))
    assert report.passed, broken(report)
    assert report.traffic.by_type["farewell"] == FAREWELLS


def test_waiting_clock_passes_replicas_whose_start_and_restart_take_longer_than_the_scenario() -> None:
    slowly = ("sh", "-c", 'sleep 1; exec "$@"', "sh", sys.executable, str(MISBEHAVING), "")
    report = run(short(Restart(time=0.1, replica="0001", after_s=0.0)), slowly)
    assert report.passed, broken(report)
    assert all(each.ready_ms >= 1000 for each in report.replicas)


@pytest.mark.parametrize(
    ("fault", "check"),
    [
        ("talks_before_siblings_said_hello", "nothing sent before hello"),
        ("floods", "not too much traffic"),
        ("sends_garbage", "no incorrect response"),
    ],
)
def test_misbehaving_replica_fails_the_matching_simulator_check(
    fault: str, check: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scheduling_delay, "USUAL_S", math.inf)  # a busy machine would excuse a message before hello
    assert check in broken(misbehave(fault))


def test_replica_that_never_sends_hello_fails_the_simulation() -> None:
    report = misbehave("never_says_hello", until=lambda run: len(run.cluster.living()) == 2)
    assert "every replica said hello" in broken(report)
    assert [each.name for each in report.replicas if each.ready_ms is None] == ["0002"]


def test_simulator_kills_a_replica_that_ignores_sigterm_and_fails_its_check() -> None:
    assert broken(misbehave("ignores_sigterm", grace_s=0.1)) == {"replicas end on SIGTERM"}


def test_simulated_request_flood_loses_nothing_with_small_socket_buffers(monkeypatch: pytest.MonkeyPatch) -> None:
    """The replicas' messages must be read from the system's buffers in time."""
    give_small_buffers(monkeypatch, most=20_000)
    config = short(Flood(time=0.1, requests=1_000), value_size=300, max_packets=10_000)
    report = run(config, command_of(FLOOR))
    assert (report.requests.sent, report.failures) == (1_040, 0), broken(report)


def test_simulator_accepts_a_late_hello_if_no_peer_has_contacted_the_replica() -> None:
    assert misbehave("hello_is_late").passed


def test_simulator_drains_a_replica_with_much_output_and_passes_it() -> None:
    assert misbehave("prints_much").passed


def test_crashing_replica_fails_the_simulation_and_shows_its_traceback() -> None:
    report = misbehave("dies_by_itself")
    assert "no replica died by itself" in broken(report)
    died = next(replica for replica in report.replicas if replica.state == "died")
    assert died.exit_code == 1
    assert "RuntimeError: a bug of the replica" in died.last_words


def test_replica_that_crashes_on_hostile_datagrams_fails_the_simulation() -> None:
    assert "no replica died by itself" in broken(misbehave("", short(Hostile(time=0.1, per_second=50))))


def test_simulated_replicas_write_their_audit_trails_to_the_requested_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("RAFT_TRAIL", raising=False)
    writer = tmp_path / "writer.py"
    writer.write_text(
        "import json, os, runpy, sys\n"
        f"path = {str(FLOOR)!r}\n"
        "name = os.path.join(os.environ['RAFT_TRAIL'], sys.argv[2])\n"
        "open(name, 'w').write(json.dumps(sys.argv[2:]))\n"
        "runpy.run_path(path, run_name='__main__')\n"
    )
    report = run(short(requests=5), (sys.executable, str(writer)), trails=tmp_path / "trails")
    assert report.trail == str(tmp_path / "trails" / "test-1")
    assert json.loads(Path(report.trail, "0001").read_text()) == ["0001", "0000", "0002"]
    assert sorted(path.name for path in Path(report.trail).iterdir()) == ["0000", "0001", "0002", "network.jsonl"]


def test_simulated_replicas_get_the_configured_environment_on_top_of_the_inherited_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("RAFT_TRAIL", raising=False)
    monkeypatch.setenv("RAFT_COLOUR", "red")
    monkeypatch.setenv("RAFT_SHADE", "dark")
    writer = tmp_path / "writer.py"
    writer.write_text(
        "import os, sys\n"
        "name = os.path.join(os.environ['RAFT_TRAIL'], sys.argv[2])\n"
        "open(name, 'w').write(os.environ['RAFT_COLOUR'] + os.environ['RAFT_SHADE'])\n"
    )
    config = msgspec.structs.replace(short(), environment={"RAFT_COLOUR": "blue"})
    report = run(config, (sys.executable, str(writer)), trails=tmp_path / "trails")
    assert [path.read_text() for path in Path(report.trail).glob("000?")] == ["bluedark"] * 3


def test_simulator_does_not_reuse_the_audit_trail_directory_of_an_earlier_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("RAFT_TRAIL", raising=False)
    earlier = tmp_path / "test-1" / "0000"
    earlier.parent.mkdir()
    earlier.write_text("earlier")
    writer = tmp_path / "writer.py"
    writer.write_text("import os, sys; open(os.path.join(os.environ['RAFT_TRAIL'], sys.argv[2]), 'w').close()\n")
    assert run(short(), (sys.executable, str(writer)), trails=tmp_path).trail == str(tmp_path / "test-1-2")
    assert earlier.read_text() == "earlier"
