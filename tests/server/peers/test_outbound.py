"""Outbound peer connections when a peer is down, slow or moved, or a message is large."""

import socket
import time
from dataclasses import replace

import pytest

from messages.codec import decode
from messages.entry import Entry, Write
from messages.framing import Framing
from messages.ids import NOBODY, ClientId, NodeId, RequestId, Term
from messages.wire import AppendEntries, LeaderCheck
from protocol.net.sockets import FrameReader, frame
from server.peers import outbound
from server.peers.outbound import OutboundLink
from tests.actors.consensus import builders
from tests.actors.probes import AuditProbe
from tests.server.stage import Node, Stage, address_of, identity, listening, names

A, B, C = names(3)
SMALL = LeaderCheck(src=A, dst=B, leader=NOBODY, term=Term(1))


def append(size: int) -> AppendEntries:
    write = Write(client=ClientId("0010"), MID=RequestId("1"), key="k", value="x" * size)
    return replace(builders.append(A, term=1, entries=(Entry(term=Term(1), write=write),), at=0), dst=B)


def test_large_peer_message_delays_no_small_one(stage: Stage) -> None:
    one, two = stage.cluster(2)
    large = append(8_000_000)
    one.network.send(large)
    one.network.send(SMALL)
    stage.until(lambda: len(two.payloads()) == 2)
    framing = Framing(frame_bytes_max=9_000_000)
    assert [decode(payload, framing) for payload in two.payloads()] == [SMALL, large]


def test_peer_message_over_the_frame_limit_is_not_sent(stage: Stage) -> None:
    one, two = stage.cluster(2, framing=Framing(frame_bytes_max=1000))
    one.network.send(append(1000))
    one.network.send(SMALL)
    stage.until(two.payloads)
    assert [decode(payload) for payload in two.payloads()] == [SMALL]
    assert len(one.audit.events("datagram.unsent")) == 1


def test_returning_peer_is_reconnected_and_its_outage_logged_once(
    stage: Stage, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(outbound, "OUTAGE_LOG_DELAY_S", 0.2)
    one, two = stage.cluster(2)
    who = identity(B, {A: address_of(one.bound), B: address_of(two.bound)})
    stage.nodes.remove(two)
    port = two.bound.getsockname()[1]
    two.bound.close()
    two.network.close()
    stage.until(lambda: any("refused" in sentence for sentence in one.said))
    dials = len(one.audit.events("link.down"))
    again = stage.add(Node(who, listening(port=port)))
    again.network.start()
    stage.until(lambda: len(one.audit.events("link.up")) == 4)
    one.network.send(SMALL)
    stage.until(again.payloads)
    assert dials <= 4, "each of two connections reports at most one close and one refusal"
    assert one.said[-1] == "Connected to node 0002."


def test_nodes_find_each_other_when_all_of_their_addresses_have_changed(stage: Stage) -> None:
    gone = listening()
    nowhere = address_of(gone)
    gone.close()
    bounds = {name: listening() for name in (A, B, C)}
    cluster = [address_of(bound) for bound in bounds.values()]
    members = dict.fromkeys(bounds, nowhere)
    nodes = [stage.add(Node(identity(name, members), bound, cluster=cluster)) for name, bound in bounds.items()]
    for node in nodes:
        node.network.start()
    stage.until(lambda: all(len(node.audit.events("link.up")) == 4 for node in nodes))
    nodes[0].network.send(SMALL)
    stage.until(nodes[1].payloads)
    assert nodes[2].payloads() == []
    there = {name: address_of(bound) for name, bound in bounds.items()}
    assert nodes[0].kept[-1].members == {**there, A: nowhere}, "the network must not change the node's own address"


class Wire:
    """An outbound link, and the sockets that it connects to."""

    def __init__(self) -> None:
        self.audit = AuditProbe()
        self.said: list[str] = []
        self.ends: list[socket.socket] = []
        self.link = OutboundLink(
            node=B, lane="urgent", connect=self.connect, bytes_max=1_000_000, audit=self.audit.log, log=self.said.append
        )

    def connect(self, _node: NodeId, _lane: str) -> socket.socket:
        mine, other = socket.socketpair()
        self.ends.append(other)
        return mine

    def until(self, stage: Stage, event: str) -> None:
        stage.until(lambda: self.audit.events(event))


def test_full_send_queue_drops_the_newest_message_and_logs_once(stage: Stage) -> None:
    wire = Wire()
    wire.link.start()
    stage.callback(wire.link.close)
    wire.until(stage, "link.up")
    count = 0
    while not wire.audit.events("link.full"):
        wire.link.send(frame(b"%06d" % count + b"x" * 10_000))
        count += 1
    for _ in range(100):
        wire.link.send(frame(b"lost"))
    (end,) = wire.ends
    frames = FrameReader(20_000)
    read: list[bytes] = []
    while len(read) < count - 1:
        read.extend(filter(None, frames.receive(end.recv(1_000_000))))
    assert [int(payload[:6]) for payload in read] == list(range(count - 1))
    wire.link.send(frame(b"last"))
    while not (rest := frames.receive(end.recv(1_000_000))):
        pass
    assert rest == [b"last"]
    assert len(wire.audit.events("link.full")) == 1
    end.close()


def test_peer_that_stops_reading_is_redialed(stage: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outbound, "IDLE_TIMEOUT_S", 0.1)
    monkeypatch.setattr(outbound, "KEEPALIVE_INTERVAL_S", 0.05)
    wire = Wire()
    wire.link.start()
    stage.callback(wire.link.close)
    wire.until(stage, "link.up")
    while not wire.audit.events("link.full"):
        wire.link.send(frame(b"x" * 10_000))
    stage.until(lambda: len(wire.ends) == 2)
    assert wire.audit.events("link.down")[0]["reason"] == "the peer has stopped reading"
    for end in wire.ends:
        end.close()


def test_loss_of_one_of_the_two_connections_to_a_peer_also_reconnects_the_other(stage: Stage) -> None:
    """Both connections were lost, but on the bulk lane that would go unnoticed for seconds."""
    one, _ = stage.cluster(2)
    stage.until(lambda: len(one.audit.events("link.up")) == 2)
    one.network._links["urgent"][B].reconnect_if_older(time.monotonic())
    stage.until(lambda: len(one.audit.events("link.up")) == 4)
    lost = [event["lane"] for event in one.audit.events("link.down")]
    assert lost == ["urgent", "bulk"]


def test_peer_reconnect_keeps_a_connection_newer_than_the_failure(stage: Stage) -> None:
    before = time.monotonic()
    one, _ = stage.cluster(2)
    stage.until(lambda: len(one.audit.events("link.up")) == 2)
    one.network._links["bulk"][B].reconnect_if_older(before)
    one.network._links["urgent"][B].reconnect_if_older(before)
    one.network.send(SMALL)
    assert one.audit.events("link.down") == []


def test_idle_peer_link_sends_keepalives(stage: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outbound, "KEEPALIVE_INTERVAL_S", 0.01)
    wire = Wire()
    wire.link.start()
    stage.callback(wire.link.close)
    stage.until(lambda: wire.ends)
    with wire.ends[0] as end:
        assert end.recv(4) == end.recv(4) == frame(b"")


def test_messages_sent_to_a_disconnected_peer_are_dropped(stage: Stage) -> None:
    wire = Wire()
    wire.link.send(frame(b"early"))
    wire.link.start()
    stage.callback(wire.link.close)
    wire.until(stage, "link.up")
    wire.link.send(frame(b"late"))
    with wire.ends[0] as end:
        assert end.recv(100) == frame(b"late")
    wire.until(stage, "link.down")
    assert wire.audit.events("link.down")[0]["reason"] == "connection closed by the peer"
    stage.until(lambda: len(wire.ends) == 2)
    wire.ends[1].close()


def test_brief_peer_outage_is_not_logged(stage: Stage) -> None:
    wire = Wire()
    wire.link.start()
    stage.callback(wire.link.close)
    wire.until(stage, "link.up")
    wire.ends[0].close()
    stage.until(lambda: len(wire.audit.events("link.up")) == 2)
    assert wire.audit.names() == ["link.up", "link.down", "link.up"]
    assert wire.said == ["Connected to node 0002."]
    wire.ends[1].close()


def test_peer_link_dials_again_after_an_unexpected_error(stage: Stage) -> None:
    class Failing(Wire):
        def connect(self, node: NodeId, lane: str) -> socket.socket:
            if not self.audit.events("link.down"):
                raise KeyError(node)
            return super().connect(node, lane)

    wire = Failing()
    wire.link.start()
    stage.callback(wire.link.close)
    wire.until(stage, "link.up")
    wire.link.close()
    for end in wire.ends:
        end.close()
    assert wire.audit.events("link.down")[0]["reason"] == "unexpected error: KeyError('0002')"
