"""The Sentinel and Cluster protocols, and how a gateway sends its clients away."""

from dataclasses import replace
from functools import partial

import pytest
import redis
from redis._parsers.helpers import parse_cluster_nodes, parse_sentinel_state
from redis.crc import key_slot

from kvstore.connections.discovery import ASKED_SERVICES_MAX, Discovery
from kvstore.connections.node_port import StubNode
from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from messages.kvstore.gateway import LeaderReachability
from messages.kvstore.topology import Topology, TopologyChanged
from server.node_info import persistence_info
from tests.harness.nodes import free_ports
from tests.kvstore.commands.reference import SERVER, started
from tests.kvstore.gateway.single_gateway import LEADER, Follower, user
from tests.protocol.resp.decoding import decode_all
from tests.server.topologies import CUT_OFF, HEALTHY, REPLICA, node
from util.latin1 import from_text

STOPPING = replace(CUT_OFF, master=node(2))


class Node(Follower):
    """A follower that has lost its leader: discovery must work during an election."""

    def __init__(self, topology: Topology = HEALTHY, users: dict[str, str] | None = None) -> None:
        super().__init__(users or {})
        self.change(topology)
        self.gateway.on_receive(LeaderReachability(leader=None))

    def change(self, topology, lost=(), returned=(), dismissal="none") -> None:
        self.gateway.on_receive(TopologyChanged(topology=topology, lost=lost, returned=returned, dismissal=dismissal))

    def ask(self, line: str, client: int = 1):
        self.send(line, client=client)
        return self.read(client)[-1]

    def read(self, client: int = 1) -> list:
        data, self.connections.sent[client] = self.connections.sent[client], b""
        return decode_all(data)


def subscribed(*lines: str) -> Node:
    """A node with one subscribed client for each line."""
    follower = Node()
    follower.gateway.on_receive(LeaderReachability(leader=LEADER))
    for client, line in enumerate(lines, 1):
        follower.send(line, client=client)
        follower.confirm({})
        follower.wait(REPLY_TIMEOUT_S)  # the leader does not reply to the report of the subscription
        follower.read(client)
    return follower


def test_sentinel_command_reports_the_current_master_for_any_service_name() -> None:
    ask = Node().ask
    assert ask("SENTINEL GET-MASTER-ADDR-BY-NAME anything") == ["db1", "7001"]
    masters = [parse_sentinel_state(each) for each in ask("SENTINEL MASTERS")]
    assert [(each["name"], each["port"], each["is_master"]) for each in masters] == [
        ("typed-raft", 7001, True),
        ("mymaster", 7001, True),
    ]
    others = [parse_sentinel_state(each) for each in ask("SENTINEL SENTINELS x")]
    assert [(each["ip"], each["is_sdown"]) for each in others] == [("db2", False), ("db3", True)]
    assert (ask("SENTINEL REPLICAS x"), ask("SENTINEL SLAVES x"), ask("ROLE")) == ([], [], ["master", 0, []])
    assert ask("SENTINEL CKQUORUM x").startswith("OK 2 usable")
    assert "role:master" in ask("INFO replication")
    ask("HELLO 3")
    assert ask("SENTINEL MASTER x")["runid"] == ask("SENTINEL MYID")


def test_cluster_commands_report_a_single_shard() -> None:
    ask = Node().ask
    ((first, last, master, replica),) = ask("CLUSTER SLOTS")
    assert (first, last, master[:3], replica[:2]) == (0, 16383, ["db1", 7001, ask("CLUSTER MYID")], ["db2", 7002])
    nodes = parse_cluster_nodes(ask("CLUSTER NODES"))
    assert [each["flags"] for each in nodes.values()] == ["myself,master", "slave", "slave,fail"]
    assert (nodes["db1:7001"]["slots"], nodes["db2:7002"]["master_id"]) == ([["0", "16383"]], master[2])
    assert "cluster_state:ok" in ask("CLUSTER INFO")
    assert ask("ASKING") == "OK"
    ask("HELLO 3")
    (shard,) = ask("CLUSTER SHARDS")
    assert [each["health"] for each in shard["nodes"]] == ["online", "online", "fail"]


@pytest.mark.parametrize("key", ["a", "{user}.x", "x{}{y}", "{{a}}", "{open", "}{a}", "città"])
def test_key_slots_are_those_of_redis_py(key: str) -> None:
    assert Node().ask(f"CLUSTER KEYSLOT {key}") == key_slot(key.encode())


def test_node_without_a_quorum_reports_no_master_and_fails_health_checks() -> None:
    ask = Node(CUT_OFF).ask
    for line in ("SENTINEL MASTERS", "SENTINEL MASTER x", "SENTINEL GET-MASTER-ADDR-BY-NAME x"):
        assert str(ask(line)) == "UNAVAILABLE no quorum; ask another node"
    assert str(ask("SENTINEL CKQUORUM x")).startswith("NOQUORUM")
    assert str(ask("CLUSTER SLOTS")).startswith("CLUSTERDOWN")
    assert "cluster_state:fail" in ask("CLUSTER INFO")
    assert (ask("ROLE")[0], "role:master" in ask("INFO"), ask("PING")) == ("slave", False, "PONG")


def replication_of(follower: Node) -> dict[str, str]:
    return dict(line.split(":", 1) for line in follower.ask("INFO replication").splitlines()[1:])


def test_info_counts_the_seconds_since_the_latest_loss_of_the_majority(monkeypatch) -> None:
    clock = [100.0]
    monkeypatch.setattr(StubNode, "unix_time", lambda _: clock[0])
    follower, seconds = Node(), []
    for topology in (CUT_OFF, STOPPING, HEALTHY, CUT_OFF):
        follower.change(topology)
        clock[0] += 5
        seconds.append(replication_of(follower).get("master_link_down_since_seconds"))
    assert seconds == ["5", "10", None, "5"]


@pytest.mark.processes
@pytest.mark.skipif(SERVER is None, reason="needs redis-server, to compare with")
def test_info_has_the_fields_of_redis_in_each_state_that_it_imitates(tmp_path) -> None:
    for path in started(tmp_path):
        with redis.Redis(unix_socket_path=str(path), protocol=2) as real:
            master, without_log = real.info("replication"), real.info("persistence")
            real.config_set("appendonly", "yes")
            of_log = real.info("persistence").keys() - without_log.keys()
            real.config_set("appendonly", "no")  # or Redis refuses to exit until it has written that file
            real.replicaof("127.0.0.1", free_ports(1)[0])
            replica = real.info("replication")
    assert set() < of_log <= persistence_info(0).keys()
    later = {"replica_full_sync_buffer_size", "replica_full_sync_buffer_peak", "total_disconnect_time_sec"}
    later |= {"master_current_sync_attempts", "master_total_sync_attempts"}
    for topology, fields in ((HEALTHY, master), (CUT_OFF, replica), (STOPPING, replica)):
        assert [*replication_of(Node(topology))] == [name for name in fields if name not in later]


@pytest.mark.parametrize(("name", "is_announced"), [("città", True), ("Åre", True), ("a b", False)])
def test_service_name_is_split_only_at_ascii_whitespace(name, is_announced) -> None:
    discovery, change = Discovery(), partial(TopologyChanged, lost=(), returned=(), dismissal="none")
    discovery.update(change(topology=HEALTHY), 0)
    discovery.master_address(from_text(name))
    texts = [text for _, text in discovery.update(change(topology=STOPPING), 0)]
    assert any(from_text(name) in text for text in texts) == is_announced


def test_stopping_node_reports_its_successor_as_master() -> None:
    ask = Node(STOPPING).ask
    assert ask("SENTINEL GET-MASTER-ADDR-BY-NAME x") == ["db2", "7002"]
    assert [each[0] for each in ask("CLUSTER SLOTS")[0][2:]] == ["db2"]


@pytest.mark.parametrize(
    ("rules", "is_allowed"), [("+@all -@dangerous", True), ("+@connection", True), ("+get", False)]
)
def test_sentinel_discovery_needs_a_login_and_the_connection_acl_category(rules: str, is_allowed: bool) -> None:
    ask = Node(users={"ann": user("a", rules), "default": user("secret")}).ask
    lines = ("SENTINEL MASTERS", "CLUSTER SLOTS", "ROLE")
    assert all(str(ask(line)).startswith("NOAUTH") for line in lines)
    ask("AUTH ann a")
    assert {str(ask(line)).startswith("NOPERM") for line in lines} == {not is_allowed}


def test_sentinel_events_reach_only_clients_subscribed_to_them() -> None:
    follower = subscribed("SUBSCRIBE +switch-master", "PSUBSCRIBE [-+]sdown", "PSUBSCRIBE *")
    follower.change(REPLICA)
    assert follower.read(1)[0] == ["message", "+switch-master", "typed-raft db1 7001 db2 7002"]
    assert follower.read(2)[0][2:] == ["+sdown", "master typed-raft db1 7001"]
    assert follower.read(3) == []


def test_loss_of_a_node_other_than_the_sentinel_master_disconnects_no_client() -> None:
    follower = subscribed("SUBSCRIBE +switch-master", "PSUBSCRIBE [-+]sdown")
    follower.change(HEALTHY, lost=(node(3),), returned=(node(2),))
    assert follower.read(1) == []
    assert [(event, text.split()[0], text.split()[2:]) for _, _, event, text in follower.read(2)[:2]] == [
        ("+sdown", "sentinel", ["db3", "7003", "@", "typed-raft", "db1", "7001"]),
        ("-sdown", "sentinel", ["db2", "7002", "@", "typed-raft", "db1", "7001"]),
    ]


def test_sentinel_master_that_was_cut_off_announces_its_successor_when_it_returns() -> None:
    follower = subscribed("SUBSCRIBE +switch-master +sdown")
    follower.change(CUT_OFF, lost=(node(1),))
    assert follower.read(1)[0] == ["message", "+sdown", "master typed-raft db1 7001"]
    follower.change(REPLICA, returned=(node(1),))
    assert ["message", "+switch-master", "typed-raft db1 7001 db2 7002"] in follower.read(1)


def test_healthy_node_that_is_not_the_master_passes_health_checks_and_lists_the_same_shard() -> None:
    ask = Node(REPLICA).ask
    assert (ask("ROLE")[0], "role:master" in ask("INFO replication")) == ("master", True)
    assert ask("SENTINEL GET-MASTER-ADDR-BY-NAME x") == ["db2", "7002"]
    shards = [replace(REPLICA, me=node(me), others=(node(2), node(4 - me))) for me in (1, 3)]
    assert Node(shards[0]).ask("CLUSTER SLOTS") == Node(shards[1]).ask("CLUSTER SLOTS")


def test_sentinel_events_use_a_bounded_number_of_requested_service_names() -> None:
    follower = subscribed("SUBSCRIBE +switch-master")
    follower.gateway.on_receive(LeaderReachability(leader=None))
    for number in range(100):
        follower.ask(f"SENTINEL MASTER name{number}", client=2)
    follower.change(REPLICA)
    names = [text.split()[0] for _, _, text in follower.read(1)]
    assert (len(names), names[-1]) == (2 + ASKED_SERVICES_MAX, "name99")


def test_clients_disconnected_for_a_failover_get_pending_replies_first_and_may_reconnect() -> None:
    follower = Node(CUT_OFF)
    for client, line in enumerate(("PING", "INCR a", "READONLY", "RAFT MEMBERS"), 1):
        follower.send(line, client=client)
    follower.change(CUT_OFF, dismissal="except_readonly")
    follower.send("PING", client=2)
    assert [follower.replies(client) for client in (1, 2, 3, 4)] == [["PONG", "closed"], [], ["OK"], ["{}"]]
    follower.send("GET a", client=5)
    follower.wait(REPLY_TIMEOUT_S)
    assert [follower.replies(client) for client in (2, 5)] == [["UNAVAILABLE", "closed"], ["UNAVAILABLE"]]


def test_stopping_node_counts_as_drained_only_after_its_last_reply_to_a_client() -> None:
    follower = Node(STOPPING)
    follower.send("READONLY", client=1)
    follower.send("INCR a", client=2)
    assert not follower.gateway.failover.is_drained
    follower.change(STOPPING, dismissal="all")
    assert (follower.replies(1), follower.gateway.failover.is_drained) == (["OK", "closed"], False)
    follower.wait(REPLY_TIMEOUT_S)
    assert follower.gateway.failover.is_drained


@pytest.mark.parametrize(
    ("rules", "is_allowed"), [("+@all -@dangerous", True), ("+@connection", True), ("+get", False)]
)
def test_user_allowed_to_query_the_cluster_may_also_read_the_number_of_databases(rules: str, is_allowed: bool) -> None:
    """Otherwise StackExchange.Redis takes the node for a Redis Cluster."""
    ask = Node(users={"ann": user("a", rules)}).ask
    ask("AUTH ann a")
    assert (ask("config get DATABASES") == ["databases", "16"]) is is_allowed
    for line in ("CONFIG GET *", "CONFIG GET databases *", "CONFIG GET maxmemory"):
        assert str(ask(line)).startswith("NOPERM")
