"""Durable replicas as real processes: what they refuse to start with, and what they bring back after a power cut."""

import os
import signal
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from actors.snapshots.records import term_record
from messages.codec import stamp_of
from messages.entry import Entry
from messages.ids import NodeId
from simulator.cli.batch import run_in_parallel
from simulator.cli.job import Job
from simulator.real.processes import GRACE_S
from simulator.scenarios.config import Config, Tests
from simulator.scenarios.events import RestartAll
from storage import SqliteStorage
from tests.end_to_end.launch import NODE, Launched, run, said
from tests.sizes import sized

pytestmark = pytest.mark.processes

US = ("0000", "0001", "0002")
"""The replica under test, and its peers."""

EARLIER = """\
import runpy, sys, time

now_ns = time.time_ns
time.time_ns = lambda: now_ns() - {days} * 86_400 * 10**9
sys.path.insert(0, {node!r}.rpartition("/")[0])
runpy.run_path({node!r}, run_name="__main__")
"""
"""The program, on a machine whose date is some days ago."""


def durable(directory: Path) -> dict[str, str]:
    return {"RAFT_DATA": str(directory / "data"), "RAFT_TRAIL": str(directory / "trail")}


def killed(node: Launched) -> None:
    """A power cut, as far as a process can tell."""
    os.kill(node.process.pid, signal.SIGKILL)
    node.process.wait(60)


def test_new_durable_replica_creates_its_directory_and_sends_hello(tmp_path: Path) -> None:
    with Launched(tmp_path, durable(tmp_path)) as node:
        assert said(node.receive())["type"] == "hello"
    assert (tmp_path / "data" / "0000" / "raft.sqlite").exists()


def test_second_process_on_a_data_directory_is_refused_naming_the_first(tmp_path: Path) -> None:
    with Launched(tmp_path, durable(tmp_path)) as node:
        node.receive()
        second = run("8000", *US, environment=durable(tmp_path))
        assert second.returncode == 2
        assert f"is in use by process {node.process.pid}, replica 0000" in second.stderr
        assert "or use another RAFT_DATA." in second.stderr
        assert len(second.stderr.splitlines()) == 1


def test_data_directory_lock_is_free_after_a_kill(tmp_path: Path) -> None:
    with Launched(tmp_path, durable(tmp_path)) as node:
        node.receive()
        killed(node)
    with Launched(tmp_path, durable(tmp_path)) as node:
        assert said(node.receive())["type"] == "hello"


def damage_entry(directory: Path, index: int) -> None:
    """Store a vote, nine entries and a snapshot of the first six, and then spoil one entry."""
    with closing(SqliteStorage.open(directory / "data", me=US[0], cluster=US)) as storage:
        storage.save_hard_state(3, US[1])
        storage.append((Entry(term=2),) * 9)
        storage.save_snapshot(6, (term_record(1, 2),), 1)
        storage.sync()
    with closing(sqlite3.connect(directory / "data" / US[0] / "raft.sqlite")) as database, database:
        database.execute("UPDATE entries SET checksum = 0 WHERE log_index = ?", (index,))


def test_damaged_entry_that_the_snapshot_covers_is_repaired_at_the_start(tmp_path: Path) -> None:
    damage_entry(tmp_path, 6)
    with Launched(tmp_path, durable(tmp_path)) as node:
        assert said(node.receive())["type"] == "hello"
        assert node.end(signal.SIGTERM)[0] == 0
        assert "is repaired: the checksum of entry 6" in node.complaints()
    with closing(SqliteStorage.open(tmp_path / "data", me=US[0], cluster=US)) as storage:
        snapshot, log = storage.restored()
    assert snapshot.chunk.records == (term_record(1, 2),)
    assert (log.term, log.voted_for, log.first, log.entries) == (3, US[1], 7, (Entry(term=2),) * 3)


def test_damaged_entry_after_the_snapshot_is_refused(tmp_path: Path) -> None:
    damage_entry(tmp_path, 7)
    refused = run("8000", *US, environment=durable(tmp_path))
    assert refused.returncode == 2
    assert "is damaged: the checksum of entry 7" in refused.stderr


def test_logical_clock_grows_across_restarts_although_the_date_goes_back(tmp_path: Path) -> None:
    """The machine has no clock battery, and no time server yet."""
    stamps = []
    for days in (0, 7, 14, 21):
        script = tmp_path / f"{days}.py"
        script.write_text(EARLIER.format(days=days, node=str(NODE)))
        with Launched(tmp_path, durable(tmp_path), script=script) as node:
            stamps.append(stamp_of(node.receive()))
            killed(node)
    assert stamps == sorted(set(stamps))


def test_data_directory_of_another_cluster_is_refused(tmp_path: Path) -> None:
    SqliteStorage.open(tmp_path / "data", me=NodeId("0000"), cluster=[NodeId("0007"), NodeId("0008")]).close()
    refused = run("8000", *US, environment=durable(tmp_path))
    assert refused.returncode == 2
    assert "belongs to the cluster 0000, 0007, 0008, not to 0000, 0001, 0002" in refused.stderr


def test_data_directory_that_is_a_file_is_refused(tmp_path: Path) -> None:
    (tmp_path / "data").write_text("")
    refused = run("8000", *US, environment=durable(tmp_path))
    assert refused.returncode == 2
    assert len(refused.stderr.splitlines()) == 1


PROGRESS_CHECKS = {
    "clients had keys to read",
    "enough traffic",
    "every replica said hello",
    "every request was sent",
    "gets answered",
    "puts answered",
    "replicas end on SIGTERM",
    "some state was stored",
}
"""The checks that a slow machine can fail, because the scenario runs by the wall clock."""


def power_failures(trails: Path, seed: int, slowdown: int) -> Job:
    config = Config(
        lifetime=12 * slowdown,
        replicas=3,
        requests=120,
        mix=0.5,
        shared_keys=3,
        durable=True,
        start_wait=4.0 * slowdown,
        end_wait=1.0 * slowdown,
        environment={"RAFT_PROFILE": "cluster"},
        extra_events=(RestartAll(time=1.0 * slowdown, after_s=0.3), RestartAll(time=6.5 * slowdown, after_s=0.1)),
        tests=Tests(maximum_get_fail_fraction=0.9, maximum_put_fail_fraction=0.9),
    )
    return Job(
        scenario=f"power {seed} x{slowdown}",
        config=config,
        seed=seed,
        command=(str(NODE),),
        program="node.py",
        trails=trails,
        verify=True,
        grace_s=GRACE_S * slowdown,
    )


@pytest.mark.parametrize("seed", range(1, 1 + sized(2)))
def test_power_failure_of_all_replicas_loses_no_write(seed: int, tmp_path: Path) -> None:
    """Safety must hold in every run; one with too little progress is repeated with a slower schedule."""
    for slowdown in (1, 3, 9):
        (report,) = run_in_parallel([power_failures(tmp_path, seed, slowdown)], 1)
        failed = {check.name: check.detail for check in report.checks if not check.held}
        assert failed.keys() <= PROGRESS_CHECKS, failed
        restarts = [replica.restarts for replica in report.replicas]
        if not failed and report.requests.puts_answered > 10 and restarts == [2, 2, 2]:
            break
    assert failed == {}
    assert restarts == [2, 2, 2]
    assert report.requests.puts_answered > 10
