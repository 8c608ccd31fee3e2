"""The node information in INFO."""

from types import SimpleNamespace

from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stats import ClientStats
from kvstore.store.readings import StoreReadings
from kvstore.store.state import AppliedState
from messages.ids import NodeId
from server.net.address import HostPort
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
        monitor=SimpleNamespace(info=dict),
        disk_bytes=lambda: 0,
        **dict.fromkeys(("assessed", "is_down", "guests", "say", "send_export")),
    )
    monkeypatch.setattr("time.time", lambda: 4_102_444_797.0)
    facts.reset_stats()
    totals["total_connections_received"] += 2
    said = facts.info()
    assert said["keyspace"] == {"db3": "keys=2,expires=1,avg_ttl=3000"}
    assert (said["stats"]["total_connections_received"], said["raft"]["heartbeat_ms"]) == (2, SETTINGS.heartbeat_ms)
    assert (said["raft"]["missing"], said["raft"]["clocks_ahead_ms"]) == ("too few", "0001=-2000"), "0009 has gone"
