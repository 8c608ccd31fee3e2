"""A client that closes its sending side gets all its replies; one that would block is closed, as in Redis."""

import pytest

from messages.ids import Instant
from messages.kvstore.gateway import Disconnected, LeaderReachability, Traffic
from tests.kvstore.gateway.single_gateway import OneNode


def half_closed(data: bytes) -> OneNode:
    node = OneNode()
    node.connections.sent[1] = b""
    node.receive(data)
    node.gateway.on_receive(Traffic(events=(Disconnected(connection=1, half_closed=True),), at=Instant(0.0)))
    return node


def test_half_closed_connection_is_closed_after_the_last_reply() -> None:
    node = half_closed(b"INCR a\r\nPING\r\nGET unfinished")
    assert node.connections.sent == {1: b""}
    node.answer(1, ":1\r\n")
    assert node.connections.sent == {1: b":1\r\n+PONG\r\nclosed"}


def test_half_closed_subscriber_is_closed_after_its_confirmation() -> None:
    node = half_closed(b"SUBSCRIBE c\r\n")
    node.answer(1, "+OK\r\n")  # to the report of the subscription
    assert node.connections.sent == {1: b"*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\nclosed"}


def test_half_closed_client_gets_the_reply_of_a_blocking_command_that_need_not_wait() -> None:
    node = half_closed(b"BLPOP l 0\r\nPING\r\n")
    node.answer(1, "*2\r\n")
    assert node.connections.sent == {1: b"*2\r\n+PONG\r\nclosed"}


def test_half_closed_client_that_blocks_is_closed_after_its_earlier_replies_and_pops_nothing() -> None:
    node = half_closed(b"INCR a\r\nBLPOP l 0\r\nPING\r\n")
    node.answer(1, ":1\r\n")
    node.wire.take()
    node.answer(2, "")
    assert node.connections.sent == {1: b":1\r\nclosed"}
    assert [ends for _, ends in node.asked] == [2]


@pytest.mark.parametrize("is_leader_lost_first", [True, False])
def test_blocking_command_of_a_half_closed_client_is_not_sent_to_the_next_leader(is_leader_lost_first: bool) -> None:
    node = half_closed(b"BLPOP l 0\r\n")
    node.wire.take()
    if is_leader_lost_first:
        node.gateway.on_receive(LeaderReachability(leader=None))
        assert node.connections.sent == {1: b"closed"}
    node.lead(2)
    assert node.connections.sent == {1: b"closed"}
    assert ("BLPOP", "l", "0") not in [arguments for arguments, _ in node.asked]


def test_half_close_ends_a_blocking_change_feed_request() -> None:
    node = half_closed(b"CHANGES 0 BLOCK 0\r\n")
    assert [follow.waits for follow in node.gateway._subscribers._store.take()] == [True, False]
