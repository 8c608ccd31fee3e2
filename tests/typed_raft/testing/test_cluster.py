"""`LocalCluster` injects the faults that it names, shows logs after a failure, and leaves no process behind."""

import inspect
import os
import select
import signal
import socket
import subprocess
import sys
from contextlib import suppress

import pytest
import redis

from tests.harness.nodes import ROOT, until
from typed_raft import pytest_plugin
from typed_raft.launcher import ports
from typed_raft.testing import LocalCluster, LocalClusterError, LocalNode

PASSWORD = "correct horse"


def client(node: LocalNode) -> redis.Redis:
    return redis.Redis(node.host, node.port, password=PASSWORD, retry=None, socket_timeout=30)


def is_listening(port: int) -> bool:
    with suppress(ConnectionError), socket.create_connection(("127.0.0.1", port)):
        return True
    return False


@pytest.fixture(scope="module")
def shared():
    with LocalCluster(password=PASSWORD) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared):
    shared.wait_until_serving()
    return shared


@pytest.mark.processes
@pytest.mark.parametrize("end", [LocalNode.kill, LocalNode.stop])
def test_stopped_leader_of_a_local_cluster_refuses_connections_and_restarts_with_its_data(cluster, end):
    old = cluster.leader()
    with client(old) as store:
        count = store.incr("n")
    end(old)
    assert (old.pid, is_listening(old.port)) == (None, False)
    assert cluster.leader() is not old
    assert len(cluster.followers()) == 1
    old.restart()
    cluster.wait_until_serving()
    assert ("Received SIGTERM" in old.log.split("Starting typed-raft")[-2]) == (end is LocalNode.stop)
    with client(old) as store:
        assert store.incr("n") == count + 1


@pytest.mark.processes
@pytest.mark.parametrize(
    ("fault", "repair"),
    [(LocalNode.pause, LocalNode.resume), (lambda node: node.cut_off(from_clients=True), LocalNode.heal)],
    ids=["pause", "cut_off"],
)
def test_isolated_leader_of_a_local_cluster_is_replaced_and_replies_only_after_healing(cluster, fault, repair):
    old = cluster.leader()
    fault(old)
    with socket.create_connection((old.host, old.port), timeout=30) as waiting:
        waiting.sendall(b"QUIT\r\n")
        assert cluster.leader() is not old
        assert select.select([waiting], [], [], 0)[0] == []
        repair(old)
        assert waiting.recv(5) == b"+OK\r\n"


@pytest.mark.processes
def test_a_node_that_is_cut_off_sends_sentinel_clients_to_another_one(cluster):
    def named_by(node: LocalNode) -> int | None:
        with suppress(redis.ResponseError), client(node) as store:
            return int(store.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "typed-raft")[1])
        return None

    until(lambda: len({named_by(node) or -node.port for node in cluster.nodes}) == 1, "the nodes name several masters")
    master = named_by(cluster.nodes[0])
    old, *others = sorted(cluster.nodes, key=lambda node: node.port != master)
    nodes = [(node.host, node.port) for node in (old, *others)]
    sentinel = redis.Sentinel(nodes, sentinel_kwargs={"password": PASSWORD, "retry": None})
    assert sentinel.discover_master("typed-raft") == (old.host, old.port)
    old.cut_off()
    until(lambda: named_by(old) is None and named_by(others[0]) not in {None, master}, "the node is still named")
    assert sentinel.discover_master("typed-raft") in nodes[1:]
    with client(old) as store, pytest.raises(redis.RedisError, match=r"UNAVAILABLE|closed"):
        store.get("n")
    old.heal()
    for each in sentinel.sentinels:
        each.close()


@pytest.mark.processes
def test_local_cluster_restarts_a_node_without_a_majority(cluster):
    node = cluster.followers()[0]
    node.cut_off()
    before = node.pid
    node.restart()
    assert node.pid not in {None, before}
    node.heal()
    cluster.wait_until_serving()


@pytest.mark.processes
def test_local_cluster_reports_a_node_that_cannot_start_with_its_log(tmp_path):
    with pytest.raises(LocalClusterError, match="exited with code 2") as raised:
        LocalCluster(1, options=["--reads", "guessed"], directory=tmp_path).__enter__()
    assert "invalid choice: 'guessed'" in raised.value.__notes__[0]


OWNER = """
import os, sys
from typed_raft.testing import LocalCluster
with LocalCluster(1, directory=sys.argv[1]) as cluster:
    (node,) = cluster.nodes
    node.pause()
    if os.fork():
        print(node.port, node._direct.port, flush=True)
    sys.stdin.read()
    os._exit(0)
"""


@pytest.mark.processes
def test_local_cluster_processes_exit_when_their_forked_owner_is_killed(tmp_path):
    command = [sys.executable, "-c", OWNER, str(tmp_path)]
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as owner:
        used = [int(port) for port in owner.stdout.readline().split()]
        assert [is_listening(port) for port in used] == [True, True]
        os.kill(owner.pid, signal.SIGKILL)
        until(lambda: not any(map(is_listening, used)), "a process is still listening")


FAILING = """
import sys, pytest

def test_nothing_is_imported():
    assert not [name for name in sys.modules if name.startswith(("typed_raft.testing", "server", "actors"))]

@pytest.mark.raft_cluster(1)
def test_failing(raft_cluster):
    assert len(raft_cluster.addresses) == 3
"""


@pytest.mark.processes
def test_pytest_plugin_is_lazy_and_shows_the_logs_of_a_failed_test(tmp_path):
    (tmp_path / "test_failing.py").write_text(FAILING)
    command = [sys.executable, "-m", "pytest", "--strict-markers", "-p", "typed_raft.pytest_plugin", str(tmp_path)]
    variables = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": str(ROOT)}
    shown = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False).stdout
    assert "1 failed, 1 passed" in shown
    assert "(this node) became leader" in shown


def test_fixture_has_annotations_that_pytest_8_can_read():
    assert "request" in inspect.signature(pytest_plugin.raft_cluster).parameters


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [({"size": 0}, "at least one node"), ({"options": ["--tls=x"]}, "--tls"), ({"options": "--learner"}, "sequence")],
)
def test_local_cluster_rejects_invalid_arguments(arguments, problem):
    with pytest.raises((ValueError, TypeError), match=problem):
        LocalCluster(**arguments)


def test_local_cluster_raises_if_used_before_it_is_started():
    with pytest.raises(LocalClusterError, match="not running"):
        LocalCluster().leader()


def test_test_port_allocator_does_not_hand_out_a_reserved_port_again(monkeypatch):
    with ports.reserved_ports(1) as (port,):
        monkeypatch.setattr(ports, "PORTS", range(port, port + 1))
        with pytest.raises(OSError, match="Fewer than 1 ports"):
            ports.free_ports(1)
