"""How a gateway numbers requests and forwards them to the leader of a term."""

import pytest

from kvstore.connections.clients import CONSOLE_NAME
from kvstore.connections.node_port import StubNode
from kvstore.gateway.actor import Gateway
from kvstore.gateway.deadlines import EXTENSION_MAX_S, REPLY_TIMEOUT_S, WORKING_GRACE_S
from kvstore.gateway.pending import BUSY_RETRY_AFTER_S, NOT_EXECUTED, NOTHING_CHANGED, RETRY_AFTER_S, UNKNOWN
from messages.ids import Instant, NodeId, Term
from messages.kvstore.batch import StoredReply
from messages.kvstore.forwarding import LOST
from messages.kvstore.gateway import (
    Connected,
    LeaderReachability,
    LeaderReady,
    NodeBusy,
    Received,
    RepliesCommitted,
    Rerouted,
    Traffic,
)
from messages.timer import TimerFired
from messages.wire import Forward, ForwardReplies
from protocol.resp import replies
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.gateway.single_gateway import LEADER, ME, ConnectionsProbe, OneNode, gateway_of


def test_requests_of_the_web_console_count_neither_as_answered_nor_as_failed() -> None:
    connections = ConnectionsProbe()
    gateway = gateway_of(Wire(), FakeTimer(), connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    for number, name in enumerate((CONSOLE_NAME, "application"), 1):
        data = f"HELLO 2 SETNAME {name}\r\nSET a 1\r\n".encode()
        events = (Connected(connection=number, address=""), Received(connection=number, data=data))
        gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(LeaderReady(term=Term(2), leader=LEADER, is_certain=False))
    assert all(b"-UNKNOWN" in connections.sent[number] for number in (1, 2))
    assert (gateway.stats.counts().answered, gateway.stats.counts().failed["UNKNOWN"]) == (2, 1)


def test_client_that_takes_the_name_of_the_console_later_stays_counted() -> None:
    gateway = gateway_of(Wire(), FakeTimer(), ConnectionsProbe())
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    gateway.on_receive(Traffic(events=(Connected(connection=1, address=""),), at=Instant(0.0)))
    for count, request in enumerate(("PING", f"HELLO 2 SETNAME {CONSOLE_NAME}", "PING"), 1):
        gateway.on_receive(Traffic(events=(Received(connection=1, data=f"{request}\r\n".encode()),), at=Instant(0.0)))
        assert gateway.stats.counts().answered == count


def test_read_is_not_retried_after_a_later_write_of_the_same_client_committed() -> None:
    """A retry would see the later write, although the reply to that write is lost too."""
    wire, connections = Wire(), ConnectionsProbe()
    gateway = gateway_of(wire, FakeTimer(), connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    greeting = (Connected(connection=1, address=""), Received(connection=1, data=b"PING\r\nPING\r\n"))
    gateway.on_receive(Traffic(events=greeting, at=Instant(0.0)))
    connections.sent.clear()  # short replies open the window for pipelining
    data = b"GET one\r\nCOPY two one\r\nGET one\r\n"
    gateway.on_receive(Traffic(events=(Received(connection=1, data=data),), at=Instant(0.0)))
    gateway.on_receive(RepliesCommitted(term=Term(1), answered=(StoredReply(asker="p", number=2, answer=None),)))
    wire.take()
    gateway.on_receive(LeaderReady(term=Term(2), leader=LEADER, is_certain=True))
    (again,) = wire.only(Forward)
    assert [asked.call.arguments for asked in again.asked] == [("GET", "one")]
    assert connections.sent == {1: f"{replies.error(NOTHING_CHANGED)}{replies.error(LOST)}".encode()}
    assert gateway.stats.counts().failed == {"UNAVAILABLE": 1, "UNKNOWN": 1}
    assert (gateway.stats.counts().answered, gateway.stats.counts().waiting) == (4, 1)


def test_gateway_keeps_the_numbers_of_retried_requests_after_the_log_answered_an_earlier_one() -> None:
    """Otherwise the leader would take the second request for the first, and send a client another client's reply."""
    wire, timer, connections = Wire(), FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(wire, timer, connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    for client, word in enumerate((b"one", b"two", b"three"), 1):
        events = (Connected(connection=client, address=""), Received(connection=client, data=b"INCR %b\r\n" % word))
        gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    assert [forward.first for forward in wire.only(Forward)] == [1, 2, 3]
    wire.take()
    answered = StoredReply(asker="p", number=1, answer=replies.integer(1))
    gateway.on_receive(RepliesCommitted(term=Term(1), answered=(answered,)))
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(RETRY_AFTER_S)))
    (again,) = [forward for forward in wire.only(Forward) if forward.asked]
    assert again.first == 2
    assert [asked.call.arguments[1] for asked in again.asked] == ["two", "three"]
    assert connections.sent == {1: b":1\r\n"}


def test_timed_out_write_is_not_sent_again_after_a_partition() -> None:
    """Its client got UNKNOWN long ago, and another client may have written since."""
    wire, timer, connections = Wire(), FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(wire, timer, connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"SET one old\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    wire.take()
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(REPLY_TIMEOUT_S)))
    assert connections.sent == {1: replies.error(UNKNOWN).encode()}
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(10.0)))
    (again, *_) = [forward for forward in wire.only(Forward) if forward.asked]
    assert (again.first, [asked.call.arguments for asked in again.asked]) == (1, [("TIME",)])


def test_gateway_reply_timeout_grows_with_the_election_timeout() -> None:
    timer, connections = FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(Wire(), timer, connections, wait_scale=4.0)
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"GET one\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(3.9 * REPLY_TIMEOUT_S)))
    assert connections.sent == {}
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(4 * REPLY_TIMEOUT_S)))
    assert connections.sent == {1: replies.error(NOT_EXECUTED).encode()}


def test_unavailable_error_names_the_unreachable_nodes() -> None:
    class Lonely(StubNode):
        def missing(self) -> str:
            return "nothing is heard of 0002"

    timer, connections = FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(Wire(), timer, connections, Lonely())
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"GET one\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(REPLY_TIMEOUT_S)))
    assert connections.sent == {1: replies.error(f"{NOT_EXECUTED}; nothing is heard of 0002").encode()}
    assert gateway.stats.counts().failed == {"UNAVAILABLE": 1, "UNKNOWN": 0}


@pytest.mark.parametrize(
    ("data", "failed"), [(b"SET a 1\r\n" * 20, 20), (b"MULTI\r\nSET a 1\r\nSET b 2\r\nEXEC\r\n", 1)]
)
def test_every_error_reply_to_a_pipeline_counts_as_a_failed_request(data, failed) -> None:
    timer, connections = FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(Wire(), timer, connections)
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"PING\r\n" * 50 + data))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    for number in range(1, 21):
        gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(number * REPLY_TIMEOUT_S)))
    assert connections.sent[1].count(b"-UNAVAILABLE") == failed
    assert gateway.stats.counts().failed == {"UNAVAILABLE": failed, "UNKNOWN": 0}


def test_read_whose_reply_is_lost_gets_a_retryable_error() -> None:
    """The read was in a log entry, after a write of the same client."""
    connections = ConnectionsProbe()
    gateway = gateway_of(Wire(), FakeTimer(), connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"GET one\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(RepliesCommitted(term=Term(1), answered=(StoredReply(asker="p", number=1, answer=None),)))
    gateway.on_receive(LeaderReady(term=Term(2), leader=LEADER, is_certain=True))
    assert connections.sent == {1: replies.error(NOTHING_CHANGED).encode()}


def test_gateway_ignores_replies_addressed_to_its_previous_process() -> None:
    """That process used the same request numbers in the same term."""
    connections = ConnectionsProbe()
    gateway = gateway_of(Wire(), FakeTimer(), connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"GET one\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    for asker, number in (("former", 1), ("p", 2)):
        said = ((1, replies.integer(number)),)
        gateway.on_receive(
            ForwardReplies(src=LEADER, dst=ME, leader=LEADER, term=Term(1), asker=asker, taken=1, answers=said)
        )
    assert connections.sent == {1: b":2\r\n"}


def test_quit_closes_the_connection_and_its_replies_are_counted() -> None:
    connections = ConnectionsProbe()
    gateway = gateway_of(Wire(), FakeTimer(), connections)
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"PING\r\nQUIT\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    assert connections.sent == {1: b"+PONG\r\n+OK\r\nclosed"}
    assert (gateway.stats.counts().clients, gateway.stats.counts().answered) == (0, 2)


def waits_for_a_working_leader(seconds: int) -> tuple[Gateway, Wire, FakeTimer, ConnectionsProbe]:
    """Return a gateway that forwarded a write at time 0, and has had a `NodeBusy` notice every second since."""
    wire, timer, connections = Wire(), FakeTimer(), ConnectionsProbe()
    gateway = gateway_of(wire, timer, connections)
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    events = (Connected(connection=1, address=""), Received(connection=1, data=b"SET one 1\r\n"))
    gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    for second in range(1, seconds + 1):
        gateway.on_receive(NodeBusy(at=Instant(second)))
        gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(second)))
    return gateway, wire, timer, connections


def test_gateway_times_out_a_request_only_after_the_leader_stops_reporting_that_it_is_busy() -> None:
    gateway, _, timer, connections = waits_for_a_working_leader(30)
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(30 + WORKING_GRACE_S - 0.1)))
    assert connections.sent == {}
    gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(30 + WORKING_GRACE_S)))
    assert connections.sent == {1: replies.error(UNKNOWN).encode()}


def test_gateway_times_out_a_request_eventually_although_the_leader_keeps_reporting_that_it_is_busy() -> None:
    *_, connections = waits_for_a_working_leader(int(EXTENSION_MAX_S + REPLY_TIMEOUT_S) + 1)
    assert connections.sent == {1: replies.error(UNKNOWN).encode()}


def test_gateway_resends_a_request_to_a_busy_leader_at_doubling_intervals() -> None:
    _, wire, _, _ = waits_for_a_working_leader(30)
    assert len([forward for forward in wire.only(Forward) if forward.asked]) == len((0, 2, 4, 8, 16))


@pytest.mark.parametrize(("rerouted", "expected"), [(LEADER, [0.5, 1.0]), (NodeId("0003"), [2.0])])
def test_gateway_retries_do_not_back_off_just_after_the_route_to_the_leader_has_changed(
    rerouted: NodeId, expected: list[float]
) -> None:
    gateway, wire, timer, _ = waits_for_a_working_leader(0)
    gateway.on_receive(NodeBusy(at=Instant(0.0)))
    gateway.on_receive(Rerouted(node=rerouted, at=Instant(0.25)))
    resent_at = []
    for at in (0.5, 1.0, 1.5, 2.0, 2.5):
        wire.take()
        gateway.on_receive(TimerFired(epoch=timer.epoch, at=Instant(at)))
        if any(forward.asked for forward in wire.only(Forward)):
            resent_at.append(at)
    assert resent_at == expected


@pytest.mark.parametrize("outage_ticks", range(5, 35))
def test_reply_is_requested_again_soon_after_the_leaders_link_returns_in_a_new_term(outage_ticks) -> None:
    node = OneNode()
    node.receive(b"GET k\r\n")
    linked_tick, asked_ticks = outage_ticks + 1, []
    for tick in range(outage_ticks, outage_ticks + 100):
        node.gateway.on_receive(NodeBusy(at=Instant(tick / 10)))
        if tick == outage_ticks:
            node.ring(tick / 10 - 0.05)
            node.lead(2)
            node.gateway.on_receive(
                ForwardReplies(src=LEADER, dst=ME, leader=LEADER, asker="p", term=2, taken=1, answers=())
            )
        if tick in {outage_ticks, linked_tick}:  # one lane each; replies are lost until the second
            node.gateway.on_receive(Rerouted(node=LEADER, at=Instant(tick / 10)))
        node.wire.take()
        node.ring(tick / 10)
        if tick >= linked_tick and any(each.first == 1 for each in node.wire.only(Forward)):
            asked_ticks.append(tick)
    assert asked_ticks[0] <= linked_tick + 4
    assert len(asked_ticks) <= 6


def test_outage_within_a_term_does_not_count_towards_the_backoff() -> None:
    node, resent_at = OneNode(), []
    node.receive(b"SET k v\r\n")
    for tick in range(1, 400):
        at = Instant(tick / 10)
        node.gateway.on_receive(NodeBusy(at=at))
        if tick == 10:
            node.gateway.on_receive(LeaderReachability(leader=None))
        elif tick == 300:
            node.gateway.on_receive(Rerouted(node=LEADER, at=at))
            node.gateway.on_receive(LeaderReachability(leader=LEADER))
        node.wire.take()
        node.ring(at)
        resent_at += [at] * len(node.asked)
    assert any(31 < at < 31 + 2 * BUSY_RETRY_AFTER_S for at in resent_at)


def test_lost_requests_are_resent_without_doubling_intervals_while_a_busy_leader_accepts_them() -> None:
    node, count = OneNode(), 8
    for connection in range(1, count + 1):
        events = (Connected(connection=connection, address=""), Received(connection=connection, data=b"SET k v\r\n"))
        node.gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    taken = 0
    for tick in range(1, int(10 * (count + 1) * BUSY_RETRY_AFTER_S)):
        node.gateway.on_receive(NodeBusy(at=Instant(tick / 10)))
        node.wire.take()
        node.ring(tick / 10)
        if node.asked:  # only the first request of each retry arrives
            taken += 1
            node.answer(taken, replies.OK)
    assert node.connections.sent == dict.fromkeys(range(1, count + 1), replies.OK.encode())
