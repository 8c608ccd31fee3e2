"""Requests whose deadlines are extended because the leader is working."""

from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.store.deduplication import RequestDeduplicator
from messages.ids import Instant
from messages.kvstore.gateway import Connected, NodeBusy, Received, Traffic
from messages.wire import Forward
from protocol.resp.errors import NOT_RETRIED
from tests.kvstore.gateway.single_gateway import ME, OneNode


def become_overdue(node: OneNode) -> None:
    node.gateway.on_receive(NodeBusy(at=Instant(REPLY_TIMEOUT_S)))
    node.ring(REPLY_TIMEOUT_S + 0.1)


def test_gateway_does_not_resend_an_overdue_request_to_the_next_leader_as_it_may_have_hung_the_last() -> None:
    node = OneNode()
    node.receive(b"SUNIONSTORE a b c\r\n")
    become_overdue(node)
    node.wire.take()
    node.lead(2)
    assert node.asked == []
    assert node.connections.sent == {1: f"-{NOT_RETRIED}\r\n".encode()}


def test_leader_frees_cached_replies_that_the_gateway_received_while_an_older_request_is_overdue() -> None:
    node, leader = OneNode(), RequestDeduplicator("p", ME)

    def deliver() -> None:
        for forward in node.wire.only(Forward):
            list(leader.accept(forward))

    node.receive(b"KEYS *\r\n")
    for connection in (2, 3):
        events = (Connected(connection=connection, address=""), Received(connection=connection, data=b"GET a\r\n"))
        node.gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    deliver()
    leader.cache_reply(2, ":2\r\n")
    leader.cache_reply(3, ":3\r\n")
    node.answer(2, ":2\r\n")
    become_overdue(node)
    deliver()
    assert leader.cached_replies() == ((3, ":3\r\n"),)
