"""Real proxies, clients and commands, when an address leads to another cluster, a restored one, or a proxy."""

import asyncio
import json
import shutil
import subprocess
import sys

import pytest
import redis

import typed_raft
from client_failover.identity import ClusterIdentity
from client_failover.nodes import NodeList
from tests.layout import ROOT
from tests.typed_raft.proxy.real_proxy import HANG_S, client_of, wait_until
from typed_raft.client.failover import time_limit
from typed_raft.command import main
from typed_raft.launcher.ports import free_ports
from typed_raft.proxy import watcher
from typed_raft.testing import LocalCluster, LocalProxy

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def two():
    with LocalCluster(1) as first, LocalCluster(1) as second:
        yield first.nodes[0], second.nodes[0]


def cluster_id(node) -> str:
    with redis.Redis(node.host, node.port) as direct:
        return direct.execute_command("SESSION", "CLUSTER").decode().split()[0]


def test_clients_follow_a_restore_and_a_recovery_with_errors_but_never_enter_an_empty_cluster(tmp_path, caplog) -> None:
    with (
        LocalCluster(1) as cluster,
        LocalProxy(cluster.addresses, ("--timeout", "120s")) as proxy,
        typed_raft.connect(cluster.addresses, failover_timeout_s=HANG_S) as python,
        typed_raft.connect(cluster.addresses, failover_timeout_s=HANG_S) as idle,
        client_of(proxy) as proxied,
    ):
        (node,) = cluster.nodes

        def replace(*command, keeps_directory: bool = False) -> tuple[str, str]:
            before = cluster_id(node)
            node.kill()
            if not keeps_directory:
                shutil.rmtree(node.directory)
            assert not command or main(list(map(str, command))) == 0
            node.restart()
            cluster.wait_until_serving()
            return before[:8], cluster_id(node)[:8]

        def check_followed(old: str, new: str) -> None:
            for store in (python, proxied):
                with pytest.raises(redis.RedisError, match=f"^UNAVAILABLE cluster {old} was replaced by cluster {new}"):
                    store.incr("n")
                store.connection_pool.disconnect()
                assert store.get("n") == b"2"
            wait_until(lambda: f"cluster {old} was replaced by cluster {new}" in proxy.log)
            assert f"cluster {old} was replaced by cluster {new}" in caplog.text

        assert (python.incr("n"), proxied.incr("n"), idle.get("n")) == (1, 2, b"2")
        lease = typed_raft.Lock(idle, "lock", ttl_s=3600).acquire()
        idle.connection_pool.disconnect()
        assert main(["backup", node.address, str(tmp_path / "backup")]) == 0
        python.incr("n")
        check_followed(*replace("restore", tmp_path / "backup", node.directory))
        check_followed(*replace("recover", node.directory, "--yes", keeps_directory=True))
        node.kill()
        shutil.copytree(node.directory, tmp_path / "stopped")
        node.restart()
        cluster.wait_until_serving()
        check_followed(*replace("restore", "--from", tmp_path / "stopped", node.directory))
        assert (lease.is_lost, idle.get("n"), lease.is_lost) == (False, b"2", True)  # after three replacements
        lease.release()
        idle.close()

        own, empty = replace()
        refusal = f"it belongs to cluster {empty}, not to cluster {own}"
        wait_until(lambda: refusal in proxy.log)

        def failure() -> str:
            with pytest.raises(typed_raft.UnavailableError) as raised, time_limit(0.5):
                python.incr("n")
            return str(raised.value)

        wait_until(lambda: refusal in failure())


async def first_line_with(words: str, nodes: NodeList) -> tuple[str, watcher.Watcher]:
    """Run the proxy's watcher until it logs these words."""
    lines = asyncio.Queue()
    watching = watcher.Watcher(nodes, None, None, lines.put_nowait)
    running = asyncio.create_task(watching.run())
    async with asyncio.timeout(HANG_S):
        while words not in (line := await lines.get()):
            pass
    running.cancel()
    return line, watching


def test_proxy_is_not_ready_while_its_given_addresses_belong_to_two_clusters(two, monkeypatch) -> None:
    monkeypatch.setattr(watcher, "SURVEY_S", HANG_S)
    own, other = map(cluster_id, two)
    nodes = NodeList((node.host, node.port) for node in two)
    _, watching = asyncio.run(first_line_with("No node is available", nodes))
    assert f"it belongs to cluster {own[:8]}, but {two[1].address} to cluster {other[:8]}" in watching.trouble
    assert not nodes.cluster.id


def test_proxy_logs_a_given_address_at_which_another_cluster_appears(two, monkeypatch) -> None:
    monkeypatch.setattr(watcher, "SURVEY_INTERVAL_S", 0.01)
    own, other = map(cluster_id, two)
    nodes = NodeList((node.host, node.port) for node in two)
    nodes.cluster.adopt(ClusterIdentity(own))
    line, _ = asyncio.run(first_line_with("so it is not used", nodes))
    assert f"{two[1].address} belongs to cluster {other[:8]}, not to cluster {own[:8]}" in line


def test_commands_for_nodes_recognize_a_proxy(two, tmp_path, capfd) -> None:
    node, (port,) = two[0], free_ports(1)
    with LocalProxy([node.address]) as proxy:
        assert main(["status", proxy.address, "--json"]) == 0
        assert [each["address"] for each in json.loads(capfd.readouterr().out)["nodes"]] == [node.address]
        for arguments in (
            ["backup", proxy.address, tmp_path / "backup"],
            ["archive", proxy.address, tmp_path / "archive"],
            ["start", tmp_path / "node", "--address", f"127.0.0.1:{port}", "--join", proxy.address],
        ):
            command = [sys.executable, "-m", "typed_raft", *arguments]
            ended = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=HANG_S, check=False)
            assert (ended.returncode, "it is a typed-raft proxy" in ended.stderr) == (2, True), ended.stderr


def test_proxy_never_moves_to_a_copy_that_its_survey_saw_beside_its_cluster(two, monkeypatch) -> None:
    monkeypatch.setattr(watcher, "SURVEY_INTERVAL_S", 0.01)
    own, other = map(cluster_id, two)
    nodes = NodeList((node.host, node.port) for node in two)
    nodes.cluster.adopt(ClusterIdentity(own))
    asyncio.run(first_line_with("so it is not used", nodes))
    nodes.leave(nodes.given[0], 0.0)
    assert "has run beside" in nodes.admit(nodes.given[1], ClusterIdentity(other, (own,)))
