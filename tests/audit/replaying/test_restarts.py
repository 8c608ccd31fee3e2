"""A bare replica ID means the process that was alive at the given point."""

import json
import shutil

import pytest

from audit.__main__ import main
from audit.reading.directory import read
from audit.reading.times import times_of
from audit.reading.whole_run import whole_run
from audit.replaying.points import cut_at, find_trail
from simulator.scenarios.config import Config
from simulator.scenarios.events import Restart
from simulator.virtual import simulate


@pytest.fixture(scope="module", params=["disk", "memory", "disk, other simulator", "memory, other simulator"])
def directory(request, tmp_path_factory):
    """A run in which 0001 has three processes. Without a disk, each starts its logical clock at 0."""
    directory = tmp_path_factory.mktemp("run")
    restarts = tuple(Restart(time=time, replica="0001", after_s=0.2) for time in (1, 3))
    config = Config(lifetime=5, replicas=3, requests=10, mix=0, durable="disk" in request.param, extra_events=restarts)
    simulate(config, 2, trails=directory)
    if "other" in request.param:
        (directory / "network.jsonl").unlink()
    return directory


def printed(capsys, directory, command):
    name, *arguments = command.split()
    assert main([name, str(directory), *arguments]) == 0
    return capsys.readouterr()


def test_every_place_and_time_selects_the_process_that_had_started_last(directory):
    trails = read(directory)
    since_start = times_of(trails).since_start
    starts = {each.name: since_start(each.records[0].record) for each in trails.nodes if each.node == "0001"}
    assert len(starts) == 3
    for trail in trails.nodes:
        for located in (*trail.records[:2], *trail.records[2::25], trail.records[-1]):
            at = since_start(located.record)
            alive = max((name for name, start in starts.items() if start <= at), default="0001")
            assert find_trail(trails, "1", cut_at(trails, located.place)).name == alive, located.place
            assert find_trail(trails, "0001", cut_at(trails, f"{at + 1e-9:.10f}")).name == alive


def test_state_shows_the_current_process_unless_another_is_named(directory, capsys):
    def states(options):
        return json.loads(printed(capsys, directory, f"state --at end --json --actor consensus {options}").out)

    everything = states("")
    assert list(everything) == ["0000", "0001", "0001.2", "0001.3", "0002"], "the keys of 0.9.0"
    assert everything["0001"] == everything["0001.3"] != everything["0001.2"]
    assert "0001.2: this process had ended" in printed(capsys, directory, "state --at end --json").err
    found = states("--node 0001 --node 1.1 --node 0001.3")
    assert found["0001"] == found["0001.3"] != found["0001.1"]
    assert printed(capsys, directory, "state --at 0001.2/consensus/1 --node 0001").out.startswith("0001.2 (")
    assert "had ended, and 0001.3 had replaced it" in printed(capsys, directory, "state --at end --node 0001.1").out


def test_diff_follows_a_replica_through_its_restart(directory, capsys):
    out = printed(capsys, directory, "diff --at 0001.1/consensus/1 --to end --node 0001").out
    assert "process 0001 is compared with 0001.3" in out
    assert "last known state" not in out
    assert printed(capsys, directory, "diff --at end --node 0000 --with 0001").out.startswith("0000 and 0001.3,")
    assert printed(capsys, directory, "diff --at 0001/consensus/1 --to end").out.count(" to end:") == 3


def test_diff_reads_the_whole_run_only_once_for_each_point(directory, capsys, monkeypatch):
    passes = []
    monkeypatch.setattr("audit.replaying.points.whole_run", lambda trails: passes.append(1) or whole_run(trails))
    printed(capsys, directory, "diff --at 0000/consensus/1 --to 0000/consensus/2")
    assert len(passes) == 2


def test_extract_says_which_process_it_took(directory, tmp_path, capsys):
    command = "extract --actor consensus --to 2 -o - --node"
    assert "Using 0001.1; --node can also name 0001.2, 0001.3." in printed(capsys, directory, f"{command} 0001").err
    assert "Using" not in printed(capsys, directory, f"{command} 0001.2").err
    shutil.copytree(directory, tmp_path, dirs_exist_ok=True)
    (tmp_path / "0001.jsonl").unlink()
    assert "Using 0001.2;" in printed(capsys, tmp_path, f"{command} 0001").err
