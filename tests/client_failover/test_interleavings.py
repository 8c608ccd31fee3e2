"""Rare orders of events in which a resumable connection once failed, stalled or lost a message."""

import pytest

from audit.rules.model.snapshot_content import parse_records
from client_failover.link import SILENCE_S
from messages.kvstore.gateway import EntriesSkipped
from protocol.resp import notices
from tests.client_failover.scripted_transport import ATTACHED, ScriptedTransport


def test_pipeline_of_another_user_than_default_executes_in_that_users_session(stage) -> None:
    app = stage.application()
    app.call("ACL SETUSER ann on >secret ~* +@all", "AUTH ann secret")
    app.lose_reply("INCR n", "GET n", "INCR n")
    assert app.take(3) == [1, "1", 2]
    assert app.call("INCR n", "INCR n") == [3, 4]


def test_client_keeps_its_session_after_the_reply_to_the_release_of_a_stored_reply_was_lost(stage) -> None:
    app = stage.application()
    app.call(["RPUSH", "q", "x" * 5000], "LPOP q")  # the idle connection frees this reply
    app.drops_replies = True
    stage.run_until(lambda: stage.keyspace.sessions.bytes < 1000)
    app.break_connection()

    def lose_first_write(data) -> None:
        if b"INCR" in data:
            app.on_send = lambda _: None
            stage.cluster.at(stage.cluster.now, app.break_connection)

    app.on_send = lose_first_write
    assert app.call("INCR n") == 1


def test_subscriber_gets_no_resume_position_after_a_snapshot_made_its_node_skip_messages(stage) -> None:
    app = stage.application()
    app.call("SUBSCRIBE news")
    name, replies = app.node.name, []

    def install_snapshot(data) -> None:
        """Report a snapshot while the request for a position is on its way to the store."""
        if b"MESSAGES" in data:
            app.on_send = lambda _: None
            app.hears = lambda _, reply: replies.append(reply)
            stage.gateways[name].tell(EntriesSkipped(last=1))

    app.on_send = install_snapshot
    stage.run_until(lambda: app.core.counts["failovers"])
    assert [reply for reply in replies if reply[1:2].isdigit() and reply[:1] == b"+"] == []


def test_client_does_not_mistake_a_resp3_reply_that_looks_like_a_pubsub_message_for_a_push(stage) -> None:
    app = stage.application()
    app.call("HELLO 3", "RPUSH list message news text", "SUBSCRIBE news")
    assert app.call("LRANGE list 0 -1", "LLEN list") == [["message", "news", "text"], 3]
    assert (list(app.core.requests), app.core.counts["failovers"]) == ([], 0)


def test_audit_accepts_session_records_in_a_snapshot(stage) -> None:
    stage.application().call("INCR n")
    records = stage.keyspace.sessions.records
    read = parse_records(records.items())
    assert (len(records), read.invalid, read.records) == (1, [], records)


def test_client_session_can_delete_keys_above_the_memory_limit(stage) -> None:
    stage.application().call(["SET", "large", "x" * 3_000_000], "CONFIG SET maxmemory 2000000")
    app = stage.application()
    assert app.call("SET small 1").startswith("-OOM")
    app.lose_reply("DEL large")
    assert (app.take(1), app.call("SET small 1")) == ([1], "OK")


@pytest.mark.parametrize("end", [notices.MOVE, "-UNKNOWN leader lost\r\n"])
def test_client_does_not_count_the_time_of_a_slow_first_request_towards_its_outage_timeout(end) -> None:
    node = ScriptedTransport()
    node.core.submit([["INCR", "n"]], 0.0)
    node.core.received(ATTACHED, 0.0)
    node.core.received(b"$2\r\nid\r\n", 0.0)
    for second in range(1, 60):
        node.core.received(notices.ALIVE.encode(), second)
    node.core.received(end.encode(), 60.0)
    node.core.tick(60.2)
    node.core.received(ATTACHED, 60.2)
    node.core.received(b"*1\r\n:1\r\n", 60.2)
    assert (node.delivered, b"RESULT" in node.sent[-1]) == ([b":1\r\n"], True)


@pytest.mark.parametrize(("replying", "expected_s"), [("b", [1, 1, 1]), ("", [1, 1, 2, 2, 4, 4])])
def test_client_waits_longer_for_silent_nodes_only_if_they_may_be_a_majority(replying, expected_s) -> None:
    """Otherwise it would still wait for a dead host long after the other nodes have elected a leader."""
    node, now, waits_s = ScriptedTransport(timeout_s=60.0), 0.0, []
    node.core.submit([["GET", "n"]], now)
    while len(waits_s) < len(expected_s):
        if node.core.link.address == (replying, 1):
            node.core.received(b"-UNAVAILABLE no quorum\r\n", now)
            continue
        if node.core.link.address is not None:
            waits_s.append(round((node.core.deadline - now) / SILENCE_S))
        node.core.tick(now := node.core.deadline)
    assert waits_s == expected_s


def test_refused_connections_do_not_lengthen_the_clients_wait_for_a_frozen_node() -> None:
    node = ScriptedTransport()
    node.core.submit([["GET", "n"]], 0.0)
    for second in range(1, 5):
        node.core.disconnected("refused", second - 0.5)
        node.core.disconnected("refused", second - 0.5)
        node.core.tick(second)
    assert (len(node.addresses), node.core.deadline) == (9, pytest.approx(4 + SILENCE_S, abs=0.01))


def test_stalled_requests_do_not_lengthen_the_clients_wait_for_a_frozen_node_while_it_reconnects() -> None:
    node, now, attach_waits, request_waits = ScriptedTransport(timeout_s=60.0), 0.0, [], []
    node.core.submit([["GET", "n"]], now)
    for _ in range(4):
        attach_waits.append(round((node.core.deadline - now) / SILENCE_S))
        node.core.received(ATTACHED, now)
        request_waits.append(round((node.core.deadline - now) / SILENCE_S))
        node.core.tick(now := node.core.deadline)
    assert (attach_waits, request_waits) == ([1, 1, 1, 1], [1, 2, 4, 8])
