"""The node information in INFO."""

from types import SimpleNamespace

import pytest

from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stats import ClientStats
from kvstore.store.readings import StoreReadings
from kvstore.store.state import AppliedState
from messages.ids import NodeId
from protocol.net.address import HostPort
from server.monitoring import monitor
from server.node_info import NodeInfo
from server.peers.identity import Identity
from server.process import SETTINGS


def test_info_reports_keys_per_database_and_the_other_nodes(monkeypatch) -> None:
    me, address, records = NodeId("0001"), HostPort(host="127.0.0.1", port=7001), AppliedState()
    records.keyspace.apply([("k/3.0/a", "s1::"), ("k/3.0/b", "s1:4102444800000:")])
    identity = Identity(cluster="c", node=me, members={me: address}, disks={me: "d"})
    store = StoreReadings()
    store.publish(records, AppliedState(), (1, me))
    stats = ClientStats({}, PendingRequests(), ())
    totals = {"total_connections_received": 5}
    facts = NodeInfo(
        options=SimpleNamespace(address=address, memory_max=None, script_time_limit_ms=1, settings=SETTINGS),
        store=store,
        gateway=SimpleNamespace(stats=stats),
        on_loop=lambda do: do(),
        network=SimpleNamespace(
            registry=SimpleNamespace(identity=identity),
            clocks=SimpleNamespace(ahead_ms={me: -2000, "0009": 5000}),
            connections=SimpleNamespace(clients_max=10, buffered_bytes=0, totals=totals.copy),
        ),
        administration=SimpleNamespace(missing=lambda: "too few"),
        monitor=SimpleNamespace(info=lambda *_: {}),
        assessed=lambda: None,
        disk_bytes=lambda: 0,
        **dict.fromkeys(("is_down", "guests", "say", "send_export")),
    )
    monkeypatch.setattr("time.time", lambda: 4_102_444_797.0)
    facts.reset_stats()
    totals["total_connections_received"] += 2
    said = facts.info({"default"})
    assert said["keyspace"] == {"db3": "keys=2,expires=1,avg_ttl=3000"}
    assert (said["stats"]["total_connections_received"], said["raft"]["heartbeat_ms"]) == (2, SETTINGS.heartbeat_ms)
    assert (said["raft"]["missing"], said["raft"]["clocks_ahead_ms"]) == ("too few", "0001=-2000"), "0009 has gone"
    facts._monitor.info = lambda _, latest: {"metrics": latest}
    monkeypatch.setattr("server.node_info.now", lambda: 100.0)
    for age_s, verdict in (0.2, "latest"), (0.3, None):
        facts._assessed = lambda age_s=age_s: SimpleNamespace(at=100.0 - age_s, cluster="latest")
        assert facts.info({"default"})["metrics"] == verdict


@pytest.mark.parametrize(
    ("wanted", "verdicts"),
    [
        ({"memory", "raft"}, {}),
        ({"default"}, {"metrics": "latest"}),
        ({"all"}, {"metrics": "latest"}),
        ({"metrics"}, {"metrics": "new"}),
        ({"health"}, {"health": "new"}),
        ({"all", "health"}, {"metrics": "new", "health": "new"}),
    ],
)
def test_cluster_is_judged_anew_only_for_a_section_that_is_named(monkeypatch, wanted, verdicts) -> None:
    monkeypatch.setattr(monitor, "collect_metrics", lambda _, health: health)
    monkeypatch.setattr(monitor, "as_info", lambda health: {"report": f'"{health}"'})
    record = SimpleNamespace(history=SimpleNamespace(recent=lambda _: None))
    rest = dict.fromkeys(("sources", "node", "core_query", "build", "stuck"))
    sections = monitor.Monitor(cluster=lambda: "new", record=record, **rest).info(wanted, "latest")
    assert {name: fields["report"].strip('"') for name, fields in sections.items()} == verdicts
