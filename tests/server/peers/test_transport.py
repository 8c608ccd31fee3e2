"""Messages between nodes, over real sockets."""

import socket
from collections.abc import Callable

import pytest

from actors.runtime.intake import TimedIntake
from messages.codec import decode, framed
from messages.ids import NOBODY, LogIndex, NodeId, Term
from messages.kvstore.gateway import Connected, Disconnected, Received
from messages.kvstore.store import TimeOfDay
from messages.wire import InstallSnapshot, PreVote
from server.net import clients, poller
from server.peers import listener
from server.peers.inbound import InboundConnections
from server.peers.transport import TCP
from tests.server.stage import Node, Stage, address_of, identity, listening, names

A, B, C = names(3)


def pre_vote(dst: NodeId, term: int = 1) -> PreVote:
    index, before = LogIndex(0), Term(0)
    return PreVote(src=A, dst=dst, leader=NOBODY, term=Term(term), last_log_index=index, last_log_term=before)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_broadcast_reaches_all_other_nodes(stage: Stage, host: str) -> None:
    one, two, three = stage.cluster(3, host=host)
    one.network.send(pre_vote(NOBODY))
    stage.until(lambda: two.payloads() and three.payloads())
    assert decode(two.payloads()[0]) == decode(three.payloads()[0]) == pre_vote(NOBODY)
    assert two.heard[0].stamps == (1,)
    assert two.clock.value == 2
    assert one.payloads() == []


def test_health_report_is_relayed_to_a_node_that_was_never_reached_directly(stage: Stage, monkeypatch) -> None:
    bounds = {name: listening() for name in (A, B, C)}
    members = {name: address_of(each) for name, each in bounds.items()}
    one, two, _ = (stage.add(Node(identity(name, members), bounds[name])) for name in bounds)
    for node in (one, two):
        monkeypatch.setattr(node.network._dialer, "_candidates", lambda peer: (members[C],) if peer == C else ())
    reports = []
    two.on_health_report = reports.append
    for node in stage.nodes:
        node.network.start()
    stage.until(lambda: one.network.send_health_report(b"{}") or reports)
    assert (reports[0], B in one.network.met()) == (b"{}", False)


@pytest.mark.parametrize("best", [poller.poller, poller.SelectorPoller])
def test_clients_use_the_same_port_as_peers(
    stage: Stage, monkeypatch: pytest.MonkeyPatch, best: Callable[[], poller.Poller]
) -> None:
    for module in (listener, clients):
        monkeypatch.setattr(module, "poller", best)
    (node,) = stage.cluster(1)
    with socket.create_connection(node.bound.getsockname()) as client:
        client.sendall(b"PING\r\n")
        stage.until(lambda: len(node.events()) == 2)
        host, number = client.getsockname()
        assert node.events() == [
            Connected(connection=1, address=f"{host}:{number}", local_address=f"{host}:{client.getpeername()[1]}"),
            Received(connection=1, data=b"PING\r\n"),
        ]
        node.network.connections.send(1, b"+PONG\r\n")
        assert client.recv(100) == b"+PONG\r\n"
        node.network.connections.set_paused(1, paused=True)
        client.sendall(b"QUIT\r\n")
        node.turn()
        node.network.connections.set_paused(1, paused=False)
        stage.until(lambda: node.events()[2:] == [Received(connection=1, data=b"QUIT\r\n")])
    stage.until(lambda: len(node.events()) == 4)
    assert node.events()[3] == Disconnected(connection=1, half_closed=True)


def test_peer_address_is_learned_from_a_third_node(stage: Stage) -> None:
    gone = listening()
    nowhere = address_of(gone)
    gone.close()
    bounds = {name: listening() for name in (A, B, C)}
    members = {name: address_of(bound) for name, bound in bounds.items()}
    nodes = [
        stage.add(Node(identity(name, members | unknown), bounds[name]))
        for name, unknown in ((A, {B: nowhere}), (B, {A: nowhere}), (C, {}))
    ]
    for node in nodes:
        node.network.start()
    stage.until(lambda: nodes[0].kept and all(nodes[0].network.linked().values()))
    assert nodes[0].kept[-1].members == members, "the address is stored for the next start"


def chunk(offset: int, content: str) -> InstallSnapshot:
    snapshot = {"last_included_index": 1, "last_included_term": 1, "checksum": 0, "done": False, "at": 1.0}
    return InstallSnapshot(src=A, dst=B, leader=A, term=1, offset=offset, records=(("v", content),), **snapshot)


def test_relay_keeps_large_and_small_snapshot_chunks_in_order(stage: Stage) -> None:
    _, two, three = stage.cluster(3)
    chunks = [chunk(0, "v" * 8_000_000), chunk(1, "v" * 2000), chunk(2, "v")]
    for each in chunks:
        three.network._relay(B, framed(each, 2**50))
    stage.until(lambda: len(two.payloads()) == len(chunks))
    assert [decode(payload, TCP).offset for payload in two.payloads()] == [0, 1, 2]


def test_lost_connection_that_carried_snapshot_chunks_is_reported_before_redialing(stage: Stage) -> None:
    one, two = stage.cluster(2)
    link, was_up = one.network._links["bulk"][B], []
    one.network.send(chunk(0, "v"))
    stage.until(two.payloads)
    one.on_rerouted = lambda _: was_up.append(link.is_up)
    link.reconnect_if_older(float("inf"))
    stage.until(lambda: False in was_up)


def test_message_to_an_unreachable_peer_is_relayed(stage: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(InboundConnections, "linked", {})  # nobody says where the others are
    gone = listening()
    nowhere = address_of(gone)
    gone.close()
    bounds = {name: listening() for name in (A, B, C)}
    members = {name: address_of(bound) for name, bound in bounds.items()}
    one, two, three = (
        stage.add(Node(identity(name, members | unknown), bounds[name]))
        for name, unknown in ((A, {B: nowhere}), (B, {A: nowhere}), (C, {}))
    )
    rerouted: list[NodeId] = []
    one.on_rerouted = rerouted.append
    for node in (one, two, three):
        node.network.start()

    def send() -> bool:
        one.network.send(pre_vote(B))
        one.network.send(pre_vote(NOBODY, term=2))
        return len(two.payloads()) > 1

    stage.until(send)
    assert {decode(payload) for payload in two.payloads()} <= {pre_vote(B), pre_vote(NOBODY, term=2)}
    assert {decode(payload) for payload in three.payloads()} == {pre_vote(NOBODY, term=2)}
    assert not [event for event in one.audit.events("link.up") if event["peer"] == B]
    stage.until(lambda: B in rerouted and rerouted.count(C) >= 4)  # the relay, and two connections in each direction
    for sender, receiver in ((one, C), (three, A)):
        rerouted.clear()
        sender.network._links["urgent"][receiver].reconnect_if_older(float("inf"))
        stage.until(lambda: B in rerouted)  # a connection to or from the relay may have lost messages of B


def test_nodes_get_cluster_time_from_the_reports_of_their_peers(stage: Stage) -> None:
    one, *_ = stage.cluster(3)
    told: list[TimeOfDay] = []
    one.network.timekeeper.tell_store = told.append
    stage.until(lambda: told and told[-1].has_majority and not told[-1].uncertainty_ms)


def test_end_of_a_peer_is_reported_after_its_last_message(stage: Stage) -> None:
    one, two = stage.cluster(2)
    reports: list[tuple[NodeId, int]] = []
    two.on_peer_closed = lambda node: reports.append((node, len(two.payloads())))
    one.network.send(pre_vote(B))
    stage.nodes.remove(one)
    one.bound.close()
    one.network.close()
    stage.until(lambda: reports)
    assert reports[0] == (A, 1)


@pytest.mark.parametrize("closed", ["by this node", "bulk"])
def test_connection_closed_locally_or_only_on_the_bulk_lane_is_not_reported(stage: Stage, closed: str) -> None:
    one, two = stage.cluster(2)
    disconnected: list[NodeId] = []
    reported: list[NodeId] = []
    two.on_disconnected, two.on_peer_closed = disconnected.append, reported.append
    if closed == "bulk":
        one.network._links["bulk"][B].close()
    else:
        two.network._listener.inbound.disconnect(lambda _: True)
    stage.until(lambda: disconnected)
    assert reported == []


@pytest.mark.parametrize(("timeout_s", "polled_s"), [(-1.0, 0), (0.25, 0.25), (float("inf"), 1.0)])
def test_wait_for_a_timer_is_never_endless_and_never_outlasts_the_sweep(
    stage: Stage, monkeypatch: pytest.MonkeyPatch, timeout_s: float, polled_s: float
) -> None:
    """A negative timeout would make the poll wait forever."""
    polled = []
    network = stage.alone().network
    monkeypatch.setattr(network._listener, "poll", polled.append)
    assert isinstance(network, TimedIntake)
    network.wait_at_most(timeout_s)
    assert polled == [polled_s]
