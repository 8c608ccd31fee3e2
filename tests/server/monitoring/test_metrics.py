"""The metrics of real nodes, compared with what happened."""

import math
import re

import pytest
import redis

from tests.harness.nodes import ROOT, Node, until
from tests.harness.scraping import Scrape, http_get
from tests.server.monitoring.conftest import metrics_of, name_of

pytestmark = pytest.mark.processes


def seen(node: Node) -> Scrape:
    return Scrape.of(metrics_of(node))


def test_metrics_count_requests_at_the_gateway_and_commits_at_the_leader(nodes) -> None:
    leader = nodes.leader()
    follower = next(node for node in nodes.all if node is not leader)
    with follower.endpoint.connect() as client, follower.endpoint.connect() as other:
        assert client.ping() == other.ping()
        before = {node: seen(node) for node in nodes.all}
        for number in range(20):
            client.set(f"key{number}", "x" * 100)
        for _ in range(30):
            client.get("key0")
        with pytest.raises(redis.ResponseError):
            client.incr("key0")
        during = seen(follower).since(before[follower])
    asked, led = during, seen(leader).since(before[leader])
    assert asked["clients_requests_total"] == 20 + 30 + 1
    assert asked["clients_request_duration_seconds_count"] == 51
    assert before[follower]["clients_connected"] == 2
    assert asked["clients_requests_failed_total UNAVAILABLE"] == 0
    assert led["server_proposals_committed_total"] == led["server_commit_index"] == 20
    assert led["server_commit_duration_seconds_count"] == 20
    assert led["server_commit_duration_seconds_sum"] > 0
    assert led["clients_requests_total"] == 0
    assert led["keys 0"] == 20
    assert led["memory_records_bytes"] == pytest.approx(20 * 270, rel=0.1)
    until(lambda: seen(follower)["server_applied_index"] == seen(leader)["server_commit_index"])
    until(lambda: seen(leader)[f"server_member_lag_entries {name_of(follower)}"] == 0)
    until(lambda: all(seen(node).since(before[node])["disk_entries_total"] == 20 for node in nodes.all))
    disks = [seen(node).since(before[node]) for node in nodes.all]
    # Emptying the journal is a transaction but no sync, so neither count bounds the other.
    assert all(disk["disk_sync_duration_seconds_count"] > 0 and disk["disk_transactions_total"] > 0 for disk in disks)
    assert sum(disk["disk_transactions_total"] for disk in disks) >= 2 * 20, (
        "a majority writes each entry before the next"
    )


def test_every_metric_is_documented(nodes) -> None:
    page = (ROOT / "docs" / "monitoring-reference.md").read_text(encoding="utf-8")
    names = {name.partition(" ")[0] for name in seen(nodes.all[0])}
    own = {re.sub("_(bucket|count|sum)$", "", name) for name in names if not name.startswith("process_")}
    assert [name for name in sorted(own) if f"`{name}`" not in page] == []


def test_info_metrics_match_the_prometheus_metrics(nodes) -> None:
    def read_without_a_change():
        """The node may apply an entry or measure its data between the two readings."""
        before, scraped, after = client.info("metrics"), seen(nodes.all[0]), client.info("metrics")
        is_unchanged = all(before[name] == after[name] for name in (*names, "disk_sync_duration_seconds"))
        return (after, scraped) if is_unchanged else None

    names = "server_term", "server_commit_index", "clients_connections_total", "keys", "disk_data_bytes"
    with nodes.all[0].endpoint.connect() as client:
        said, scraped = until(read_without_a_change, "the metrics keep changing")
    for name in names:
        value = said[name]
        assert (value["0"] if isinstance(value, dict) else value) == scraped[name if name != "keys" else "keys 0"]
    assert said["disk_sync_duration_seconds"]["count"] == scraped["disk_sync_duration_seconds_count"]


def test_metrics_show_a_killed_leader_its_successor_and_its_unknown_lag(nodes) -> None:
    leader, *others = sorted(nodes.all, key=lambda node: node is not nodes.leader())
    name = name_of(leader)
    before = {node: seen(node) for node in others}
    assert all(figures[f"network_peer_connected {name}"] == 1 for figures in before.values())
    leader.kill()
    until(lambda: sum(seen(node)["server_is_leader"] for node in others) == 1)
    new = next(node for node in others if seen(node)["server_is_leader"])
    with new.endpoint.connect() as client:
        for _ in range(10):
            client.incr("counted")
    for node in others:
        after = seen(node)
        assert after["server_has_leader"] == 1
        assert after[f"network_peer_connected {name}"] == 0
        led = after["server_term"] - before[node]["server_term"]
        assert 1 <= after["server_leader_changes_seen_total"] - before[node]["server_leader_changes_seen_total"] <= led
    assert math.isnan(seen(new)[f"server_member_lag_entries {name}"])
    assert http_get(metrics_of(new), "/readyz")[0] == 200

    (alone,) = (node for node in others if node is not new)
    new.kill()
    until(lambda: "[-] leader: " in http_get(metrics_of(alone), "/readyz")[1])
    assert http_get(metrics_of(alone), "/readyz")[0] == 503
    assert http_get(metrics_of(alone), "/livez")[0] == 200, "a restart would not help, so the node stays live"
    with alone.endpoint.connect() as client:
        missing = until(lambda: client.info("raft")["missing"], "the node still counts on a quorum")
    assert missing.startswith("no quorum (2 of 3 voters needed)")
    for node in (leader, new):
        node.start()
    for node in nodes.all:
        node.wait_until_serving()
    until(lambda: http_get(metrics_of(alone), "/readyz")[0] == 200)


def test_info_all_has_only_numbers_in_the_fields_that_redis_exporter_takes_for_metrics(nodes) -> None:
    with nodes.all[0].endpoint.connect() as client:
        exported = {name: value for name, value in client.info("all").items() if name.startswith("cluster_")}
        assert {type(value) for value in exported.values()} == {int}
        assert "cluster_member_healthy" in client.info()
