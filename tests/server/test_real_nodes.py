"""Real nodes on loopback, and redis-py clients without retries: no node failure loses a write."""

import json
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from examples.mirror import mirror
from tests.harness.checked_clients import CheckedClients
from tests.harness.elections import STALL_S, Stalls
from tests.harness.faults import Faults
from tests.harness.links import relayed
from tests.harness.nodes import READY_TIMEOUT_S, Nodes, until

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def ways():
    with relayed() as ways:
        yield ways


@pytest.fixture(scope="module")
def nodes(ways, tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("cluster"), ways.endpoints) as nodes:
        yield nodes


@pytest.fixture
def unexcused(nodes):
    """A filter for errors: it drops the replies for a missed deadline if the machine stalled a node during the test."""
    stalls = Stalls(lambda: filter(None, (node.pid for node in nodes.all)))

    def remaining(errors) -> set[str]:
        excused = ("UNAVAILABLE", "UNKNOWN") if stalls.stop() >= STALL_S else ()
        return {error for error in errors if not error.startswith(excused)}

    yield remaining
    stalls.stop()


def test_leader_kill_and_restart_under_load_loses_no_write(nodes) -> None:
    with CheckedClients(nodes.all, each=2, seed=1) as clients:
        clients.wait_for_replies(100)
        with Faults(nodes).applied("kill", nodes.leader()):
            clients.wait_for_replies(100)
        clients.wait_for_replies(100)
    assert list(clients.violations()) == []
    assert nodes.failed == ()


def test_node_resumes_serving_after_a_long_sigstop(nodes) -> None:
    node = nodes.all[0]
    Faults(nodes).inject("freeze", node, seconds=1.2)  # longer than the process ever waits for anything
    assert node.stop() == 0, "the node exits only because of SIGTERM"
    node.restart()


def test_graceful_leader_shutdown_causes_no_errors_at_other_nodes(nodes, unexcused) -> None:
    leader = nodes.leader()
    others = [node for node in nodes.all if node is not leader]
    with CheckedClients(others, each=2, seed=2) as clients:
        clients.wait_for_replies(100)
        assert leader.stop() == 0
        clients.wait_for_replies(100)
    assert unexcused(clients.errors) == set()
    assert list(clients.violations()) == []
    leader.restart()


@pytest.mark.skipif(shutil.which("redis-benchmark") is None, reason="needs redis-benchmark")
def test_redis_benchmark_completes_although_the_leader_is_killed(nodes) -> None:
    leader = nodes.leader()
    follower = next(node for node in nodes.all if node is not leader)
    command = ("redis-benchmark", "-p", str(follower.endpoint.port), "-t", "set,incr", "-c", "50", "-n", "5000")
    with subprocess.Popen((*command, "--csv"), stdout=subprocess.PIPE, text=True) as benchmark:
        with follower.endpoint.connect() as client:
            while not client.exists("key:__rand_int__"):  # it has begun
                assert benchmark.poll() is None
        leader.kill()
        assert benchmark.poll() is None, "the benchmark is still running"
        said, _ = benchmark.communicate(timeout=300)
    assert benchmark.returncode == 0
    assert said.count("\n") == 3
    leader.restart()


@pytest.mark.parametrize("how", ["closed", "stalled"])
def test_follower_cut_off_from_the_leader_serves_through_a_relay(nodes, ways, how, unexcused) -> None:
    leader = nodes.all.index(nodes.leader())
    follower = (leader + 1) % 3
    between = [(leader, follower), (follower, leader)]
    with CheckedClients([nodes.all[follower]], each=2, seed=f"3/{how}") as clients:
        clients.wait_for_replies(50)
        with Faults(nodes, ways).cut(between, how):
            clients.wait_for_replies(100)
        clients.wait_for_replies(50)
    assert unexcused(clients.errors) == set()
    assert list(clients.violations()) == []


@pytest.mark.parametrize("how", ["closed", "stalled"])
def test_node_that_can_receive_but_not_send_tells_a_failover_client_to_move(nodes, ways, how) -> None:
    nodes.elections.end()
    node = nodes.all[0]
    node.wait_until_serving()
    with socket.create_connection((node.endpoint.host, node.endpoint.port), timeout=READY_TIMEOUT_S) as stream:

        def attaches() -> bool:
            stream.sendall(b"SESSION ATTACH\r\n")
            return stream.recv(1000) == b"+OK\r\n"

        until(attaches)  # after an earlier partition, a node can serve reads before its peers report that they hear it
        for other in 1, 2:
            ways.set_state((0, other), how)
        try:
            assert stream.recv(100) == b"+NOTICE MOVE\r\n"
        finally:
            ways.open()
    for each in nodes.all:
        each.wait_until_serving()


def test_python_examples_in_the_clients_manual_run_as_printed(nodes, tmp_path, monkeypatch) -> None:
    """The lock is released, the file names its writer, and changes are delivered."""
    page = (Path(__file__).parents[2] / "docs/clients.md").read_text(encoding="utf-8")
    connecting, locking, _, caching = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    names: dict[str, object] = {}
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "examples")
    exec(connecting.replace("7001", str(nodes.all[0].endpoint.port)) + locking, names)  # our own page
    with nodes.all[1].endpoint.connect() as client:
        assert client.get("visits") == "1"
        assert not client.exists("report")
    token = (tmp_path / "report.txt").read_text().split()[0]
    assert (tmp_path / "report.txt").read_text() == f"{token} \n{token} one more,\n"
    with pytest.raises(TimeoutError, match=f"holder 0 was followed by {token}"):
        exec('guarded("report.txt", 0, "too late")', names)  # likewise
    exec(caching.replace("7001", str(nodes.all[0].endpoint.port)), names)  # likewise
    with names["cached"] as cached:
        assert cached.get("greeting") == "hello"
    names["store"].set("user:1", "Ann")
    assert next(mirror(names["store"], "user:")) == {"user:1": ("string", -1, "Ann")}


def test_watch_command_prints_the_state_and_a_cursor_that_any_node_of_this_cluster_accepts(nodes) -> None:
    first, second = (node.endpoint for node in nodes.all[:2])
    with first.connect() as client:
        client.hset("state:1", "name", "Ann")
        cluster = client.execute_command("INFO", "raft")["cluster"]
    command = (sys.executable, "-m", "typed_raft", "watch", f"127.0.0.1:{second.port}", "state:", "--initial", "--json")
    with subprocess.Popen(command, stdout=subprocess.PIPE) as watch:
        try:
            change, checkpoint = (json.loads(watch.stdout.readline()) for _ in range(2))
        finally:
            watch.kill()
    assert (change["key"], change["what"], checkpoint["complete"]) == ("state:1", ["name", "Ann"], True)
    assert checkpoint["cursor"].endswith(f"-{cluster[:8]}")
    with first.connect() as client:
        client.delete("state:1")
        _, changes, _ = client.execute_command("CHANGES", checkpoint["cursor"], "PREFIX", "state:", "BLOCK", 0)
    assert [change[1:3] for change in changes] == [["state:1", "none"]]
