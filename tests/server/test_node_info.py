"""What a node says of itself to INFO."""

from types import SimpleNamespace

from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stale_reads import StaleReads
from kvstore.gateway.stats import ClientStats
from kvstore.store.state import AppliedState
from messages.ids import NodeId
from server.net.address import Address
from server.node_info import NodeInfo
from server.peers.identity import Identity


def test_info_tells_of_keys_in_each_database_and_of_other_nodes() -> None:
    me, address, records = NodeId("0001"), Address(host="127.0.0.1", port=7001), AppliedState()
    records.keyspace.apply([("k/3.0/a", "s1::"), ("k/3.0/b", "s1:4102444800000:")])
    identity = Identity(cluster="c", node=me, members={me: address}, disks={me: "d"})
    facts = NodeInfo(identity, address, None)
    store = SimpleNamespace(records=records, leads=(1, me), last_applied=1)
    counts = ClientStats({}, PendingRequests(), StaleReads()).counts()
    facts.serving = SimpleNamespace(store=store, gateway=SimpleNamespace(stats=SimpleNamespace(counts=lambda: counts)))
    facts.monitor = SimpleNamespace(info=dict)
    facts.administration = SimpleNamespace(missing=lambda: "too few")
    facts.network = SimpleNamespace(clocks=SimpleNamespace(ahead_ms={me: -2000, "0009": 5000}))
    said = facts.info()
    assert said["keyspace"] == {"db3": "keys=2,expires=1,avg_ttl=0"}
    assert (said["raft"]["missing"], said["raft"]["clocks_ahead_ms"]) == ("too few", "0001=-2000"), "0009 has gone"
