"""Without `RAFT_TRAIL`, the replicas of a run share one trail directory, and no other run uses it."""

import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack
from random import Random

import pytest

from actors.runtime.udp import bound_socket
from messages.codec import stamped
from node_process.runs import Participant, join_run
from tests.end_to_end.failing_node import PRE_VOTE
from tests.end_to_end.launch import GENEROUS_S, NODE, PATIENT, PLAIN, ROOT
from tests.sizes import sized

NODES = ("0000", "0001", "0002")
WRAPPER = ["sh", "-c", '"$@"; true', "wrapper"]


@pytest.mark.parametrize("has_disks", [False, True])
@pytest.mark.parametrize("shares_port", [False, True])
@pytest.mark.parametrize("seed", range(sized(25)))
def test_random_starts_and_kills_keep_one_directory_for_each_run(seed, shares_port, has_disks, tmp_path):
    """Three clusters of one simulator run at once. With a port for each replica, they run one after the other."""
    random, alive, runs, directories = Random(seed), {}, dict.fromkeys(range(3), 0), {}
    for step in range(150):
        cluster, node = random.randrange(3) if shares_port else 0, random.choice(NODES)
        if (cluster, node) in alive:
            alive.pop((cluster, node)).close()
            continue
        run = cluster, runs[cluster]
        is_restart = has_disks and (run, node) in directories and random.random() < 0.5
        if not is_restart and all(each != cluster for each, _ in alive):
            runs[cluster] += 1
            run = cluster, runs[cluster]
        port, disk = cluster if shares_port else step, f"{run} {node}" if has_disks else None
        me = Participant(node=node, members=frozenset(NODES), port=port, shares_port=shares_port, disk=disk)
        directory, alive[cluster, node] = join_run(tmp_path / "run", me)
        assert all((other == run) == (used == directory) for (other, _), used in directories.items())
        directories[run, node] = directory
    for lock in alive.values():
        lock.close()


def test_replica_does_not_join_a_run_in_which_its_id_is_still_alive(tmp_path):
    me = Participant(node="0000", members=frozenset(NODES), port=1, shares_port=True, disk=None)
    (first, lock), (second, other) = join_run(tmp_path / "run", me), join_run(tmp_path / "run", me)
    with lock, other:
        assert (first.name, second.name) == ("run", "run-2")


def run_pairs(folder, networks, **environment):
    """Start two wrapped replicas on each pair of sockets, and kill all once they answer a peer."""
    with ExitStack() as stack:
        for place, network in enumerate(networks):
            names = NODES[place % 2], NODES[1 - place % 2]
            process = subprocess.Popen(
                [*WRAPPER, sys.executable, NODE, str(network.getsockname()[1]), *names],
                cwd=folder,
                env={**PLAIN, **PATIENT, **environment},
                stdout=subprocess.PIPE,
                start_new_session=True,
            )
            stack.callback(process.communicate, timeout=GENEROUS_S)
            stack.callback(os.killpg, process.pid, signal.SIGKILL)
        for network in networks:
            network.settimeout(GENEROUS_S)
            while (message := json.loads((got := network.recvfrom(70_000))[0]))["type"] != "pre_vote_reply":
                if message["type"] == "hello":
                    ask = {**PRE_VOTE, "dst": message["src"], "src": NODES[1 - NODES.index(message["src"])]}
                    network.sendto(stamped(json.dumps(ask).encode(), 1), got[1])


def trails_per_run(folder):
    return [len(list(each.glob("*.jsonl"))) for each in sorted((folder / "runs").iterdir())]


@pytest.mark.processes
@pytest.mark.parametrize("python_path", ["", str(ROOT / "tests" / "like_macos")], ids=["native", "like macOS"])
def test_wrapped_replicas_continue_their_trail_only_with_their_disks(python_path, tmp_path):
    for data in ("first", "first", "second"):
        with bound_socket() as one, bound_socket() as other:
            run_pairs(tmp_path, [one, other], RAFT_DATA=data, PYTHONPATH=python_path)
    assert trails_per_run(tmp_path) == [4, 2]


@pytest.mark.processes
def test_two_clusters_of_one_simulator_that_start_together_are_kept_apart(tmp_path):
    with bound_socket() as one, bound_socket() as other:
        run_pairs(tmp_path, [one, one, other, other])
    assert trails_per_run(tmp_path) == [2, 2]
    for run in (tmp_path / "runs").iterdir():
        assert len({json.loads(each.read_bytes())["port"] for each in run.glob(".0*.lock")}) == 1
