"""A replica under `python -O` or `-OO` keeps the same guarantees and the same help."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import msgspec
import pytest

from simulator.scenarios.config import Config
from simulator.scenarios.events import KillNonLeader, RestartAll
from tests.end_to_end.launch import ROOT, Launched, Message, said

pytestmark = pytest.mark.processes

GUARDS: Final = (
    "storage/test_contract.py::test_lower_term_or_changed_vote_is_refused_after_a_restart_too",
    "storage/test_contract.py::test_disk_ids_of_peers_survive_a_restart",
    "storage/test_contract.py::test_compacted_entry_cannot_be_read",
    "storage/test_contract.py::test_snapshot_that_goes_back_or_drops_uncovered_entries_is_refused",
    "actors/snapshots/test_storage_snapshots.py::test_storage_refuses_to_truncate_entries_covered_by_the_snapshot",
    "actors/test_log_store.py::test_log_store_refuses_an_append_that_does_not_follow_the_last_entry",
    "actors/test_log_store.py::test_log_store_refuses_a_truncation_that_removes_nothing",
    "actors/snapshots/test_log_store_installs.py::test_log_store_raises_on_snapshot_chunks_that_are_not_consecutive",
    "actors/test_state_machine.py::test_state_machine_refuses_an_index_that_is_not_the_next",
    "actors/snapshots/test_state_machine_snapshots.py::test_state_machine_refuses_a_snapshot_at_or_below_its_applied_index",
    "actors/snapshots/test_state_machine_snapshots.py::test_state_machine_raises_on_snapshot_chunks_that_are_not_consecutive",
    "actors/consensus/test_log.py::test_log_refuses_to_truncate_committed_entries",
    "actors/consensus/test_log.py::test_commit_index_only_advances_and_stays_within_the_log",
    "actors/consensus/test_log.py::test_log_refuses_a_snapshot_that_would_undo_committed_entries",
    "actors/consensus/test_log.py::test_log_refuses_restored_entries_that_leave_a_gap_after_the_snapshot",
    "actors/consensus/test_term_map.py::test_term_map_refuses_a_decreasing_term",
)
"""The tests of what would corrupt or lose promised data, and so must stop a replica."""


def optimized(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run Python without assertions and docstrings."""
    command = [sys.executable, "-OO", *arguments]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False, timeout=120)


def test_data_safety_guards_still_fire_under_python_oo() -> None:
    """Pytest sees to the assertions of the tests themselves, and warns that there are no others."""
    options = ("-q", "-p", "no:xdist", "-p", "no:cacheprovider", "-W", "ignore::pytest.PytestConfigWarning")
    done = optimized("-m", "pytest", *options, *(f"tests/{guard}" for guard in GUARDS))
    assert done.returncode == 0, done.stdout


def test_replica_remembers_peer_disks_under_python_oo(tmp_path: Path) -> None:
    environment = {"PYTHONOPTIMIZE": "2", "RAFT_DATA": str(tmp_path / "data"), "RAFT_TRAIL_LEVEL": "off"}

    def is_known(disk: str) -> object:
        """Whether a replica that is started now knows, or notes, that replica 0001 has that disk."""
        with Launched(tmp_path, environment) as replica:
            replica.receive()
            replica.send(introduction(disk))
            return said(replica.answer("introduced"))["known"]

    assert [is_known("00000000000000aa"), is_known("00000000000000bb"), is_known("00000000000000aa")] == [
        True,
        False,
        True,
    ]


def introduction(disk: str) -> Message:
    return {"src": "0001", "dst": "0000", "leader": "FFFF", "type": "introduce", "disk": disk}


def test_two_of_three_replicas_recover_from_a_power_cut_under_python_oo(tmp_path: Path) -> None:
    config = Config(
        lifetime=12,
        replicas=3,
        requests=200,
        mix=0.2,
        shared_keys=5,
        durable=True,
        events=(KillNonLeader(time=3),),
        extra_events=(RestartAll(time=4, after_s=0.5),),
    )
    file = tmp_path / "two-of-three-come-back.json"
    file.write_bytes(msgspec.json.encode(config))
    done = optimized("-m", "simulator", "--virtual", str(file), "--seed", "1")
    assert done.returncode == 0, done.stdout
    assert "Verdict: all held" in done.stdout


@pytest.mark.parametrize(
    ("command", "description"),
    [
        (("-m", "simulator"), "Run replicas"),
        (("-m", "audit"), "Inspect, verify and replay the audit trail of a run"),
        (("node.py",), "One replica of a key-value store replicated by Raft"),
    ],
)
def test_help_keeps_its_description_under_python_oo(command: tuple[str, ...], description: str) -> None:
    done = optimized(*command, "--help")
    assert done.returncode == 0
    assert description in " ".join(done.stdout.split())
