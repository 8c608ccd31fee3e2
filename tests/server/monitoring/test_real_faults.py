"""Real faults, and what the probes, the metrics, the log and the command line say about them."""

import json
import signal
from contextlib import suppress

import pytest

from tests.documents import DOCS
from tests.harness.nodes import Endpoint, Node, Nodes, free_ports, until
from tests.harness.scraping import Scrape, http_get
from tests.server.monitoring.conftest import fill_disk, metrics_of, name_of, on_small_disk
from typed_raft.cli import members, status

pytestmark = pytest.mark.processes


def is_ready(node: Node) -> bool:
    with suppress(OSError):
        return http_get(metrics_of(node), "/readyz")[0] == 200
    return False


def tolerance(node: Node) -> float:
    return Scrape.of(metrics_of(node))["cluster_failure_tolerance"]


def test_a_restarted_node_is_not_ready_before_it_has_the_missed_writes(nodes) -> None:
    leader = nodes.leader()
    late = next(node for node in nodes.all if node is not leader)
    late.kill()
    with leader.endpoint.connect(retries=True) as client:
        for _ in range(100):
            client.set("missed", "x" * 200_000)
        client.delete("missed")
        committed = client.info("raft")["applied_index"]
    late.start()
    until(lambda: is_ready(late), "the node is not ready")
    assert Scrape.of(metrics_of(late))["server_applied_index"] >= committed


def test_a_joining_node_is_not_ready_before_it_votes(tmp_path) -> None:
    first_port, port, metrics = free_ports(3)
    with Nodes(tmp_path, [Endpoint(port=first_port)]) as nodes:
        (first,) = nodes.all
        endpoint = Endpoint(port=port, options=("--metrics", f"127.0.0.1:{metrics}"))
        second = Node(tmp_path / "second", endpoint, ("--join", first.name))
        nodes.all = (first, second)
        second.start()
        until(lambda: is_ready(second), "the node is not ready")
        assert nodes.standing(first)[second.name] == "voter"


def test_every_node_reports_a_frozen_member_as_unreachable(nodes, capsys) -> None:
    leader = nodes.leader()
    frozen, other = (node for node in nodes.all if node is not leader)
    name = name_of(frozen)

    def is_settled() -> bool:
        """An earlier problem that the log has not closed yet would hide the next one."""
        log = other.output
        return log.rfind(f"Node {name} is unreachable") <= log.rfind(f"Node {name} is healthy again")

    until(lambda: tolerance(other) == 1 and is_settled(), "the cluster is not healthy")
    logged = len(other.output)
    frozen.signal(signal.SIGSTOP)
    try:
        until(lambda: f"Node {name} is unreachable" in other.output[logged:], "nothing is logged")
        scraped = Scrape.of(metrics_of(other))
        assert scraped[f"cluster_member_healthy {name}"] == scraped[f"network_peer_connected {name}"] == 0
        assert scraped["cluster_failure_tolerance"] == 0
        live = json.loads(http_get(metrics_of(other), "/live")[1])
        assert [each["node"] for each in live["members"] if each["role"] == "away"] == [name]
        for command in (status.main, members.members):
            command([other.name, "--json"])
            health = json.loads(capsys.readouterr().out)["health"]
            assert (name, "unreachable") in [(each["node"], each["kind"]) for each in health["problems"]]
            command([other.name])
            assert f"Node {name} is unreachable" in capsys.readouterr().out
    finally:
        frozen.signal(signal.SIGCONT)
    until(lambda: f"Node {name} is healthy again" in other.output[logged:], "the return is not logged")


def keys_in(value) -> set[str]:
    """The keys in a JSON value, without those that name a node, an archive, a class or a method."""
    if isinstance(value, dict):
        by_name = {"clocks_ahead_ms", "archives", "refused_timers", "suspended_methods"}
        return {*value, *keys_in([[*each.values()] if key in by_name else each for key, each in value.items()])}
    return {key for each in value for key in keys_in(each)} if isinstance(value, list) else set()


@pytest.mark.parametrize("command", [status.main, members.members])
def test_every_key_of_the_json_output_is_documented(nodes, capsys, command) -> None:
    command([nodes.leader().name, "--json"])
    keys = keys_in(json.loads(capsys.readouterr().out))
    section = (DOCS / "monitoring-reference.md").read_text("utf-8").partition("## JSON output")[2].partition("\n## ")[0]
    assert "failure_tolerance" in keys
    assert {key for key in keys if f"`{key}`" not in section} == set()


def test_info_command_includes_the_json_health_report_only_on_request(nodes) -> None:
    with nodes.all[0].endpoint.connect() as client:
        assert ["report" in client.info(section) for section in ("default", "all", "health")] == [False, False, True]


def test_cluster_health_names_a_full_disk_and_does_not_count_a_learner_for_failure_tolerance(tmp_path, capsys) -> None:
    port, metrics, learner_port = free_ports(3)
    options = ("--metrics", f"127.0.0.1:{metrics}")
    with Nodes(tmp_path, [Endpoint(port=port, options=options, inside=on_small_disk(tmp_path / "node1"))]) as nodes:
        (node,) = nodes.all
        learner = Node(tmp_path / "learner", Endpoint(port=learner_port), ("--join", node.name, "--learner"))
        nodes.all = (node, learner)
        learner.start()
        learner.wait_until_serving()
        status.main([node.name])
        table = capsys.readouterr().out
        assert f"{learner.name}  learner" in table
        assert "One voter: the cluster cannot lose any node." in table

        nodes.elections.end()
        filler = fill_disk(node, write_through=node)
        until(lambda: "ERROR   The disk of node 0001 is full" in node.output, "the full disk is not logged")
        assert "[-] disk: the disk is full" in http_get(metrics_of(node), "/readyz")[1]
        assert Scrape.of(metrics_of(node))["server_problem disk_full"] == 1
        assert status.main([learner.name]) == 1
        assert "unavailable: the disk of node 0001 is full" in capsys.readouterr().out
        filler.unlink()
        until(lambda: is_ready(node), "the node does not recover")


def test_latency_metric_excludes_the_wait_of_a_blocked_client(nodes) -> None:
    node = nodes.leader()
    with node.endpoint.connect() as client:
        client.ping()
        before = Scrape.of(metrics_of(node))
        assert client.blpop(["nothing"], timeout=2) is None
        after = Scrape.of(metrics_of(node)).since(before)
    assert (after["clients_requests_total"], after["clients_request_duration_seconds_count"]) == (1, 0)
