"""A blocked or busy connection keeps its positions through a failover, and `CLIENT UNBLOCK` ends its wait."""

import math

import pytest

from kvstore.store import change_buffer
from protocol.resp import errors, notices
from tests.client_failover.scripted_transport import ATTACHED, ScriptedTransport


@pytest.fixture
def other(stage):
    return stage.application(stage.leader().name)


def write_beyond_the_buffer(stage, writer, monkeypatch) -> None:
    monkeypatch.setattr(change_buffer, "CHANGED_CHARACTERS_MAX", 100_000)
    for letter in "abcd":
        writer.call(["SET", "large", letter * 40_000])
    stage.cluster.run(2.5)


@pytest.mark.parametrize("options", ["BLOCK 0", "BLOCK 9000 PREFIX config", "WITHCURSOR BLOCK 2000"])
def test_blocked_changes_gets_a_write_that_happens_during_its_failover(stage, other, options) -> None:
    app = stage.application()
    app.submit(f"CHANGES $ {options}")
    stage.cluster.run(0.3)
    app.node.paused_until = stage.cluster.now + 100
    other.call("SET config on")
    assert [item[1] for item in app.take(1)[0][1]] == ["config"]


def test_blocked_changes_survives_a_failover_after_its_index_has_left_the_buffer(stage, other, monkeypatch) -> None:
    app = stage.application()
    app.submit("CHANGES $ PREFIX config BLOCK 0")
    write_beyond_the_buffer(stage, other, monkeypatch)
    stage.kill(app.node.name)
    other.call("SET config on")
    assert [item[1] for item in app.take(1)[0][1]] == ["config"]


def test_blocked_changes_ends_at_its_timeout_although_it_waits_in_parts(stage) -> None:
    started = stage.cluster.now
    assert stage.application().call("CHANGES $ BLOCK 5000")[1] == []
    assert stage.cluster.now - started == pytest.approx(5, abs=0.3)


def test_changes_works_before_and_after_a_write_in_a_pipeline(stage) -> None:
    before, written, after = stage.application().call("CHANGES INITIAL", "SET a 1", "CHANGES INITIAL")
    assert (before[1], written, [item[1] for item in after[1]]) == ([], "OK", ["a"])


@pytest.mark.parametrize("requests", [["BLPOP jobs 0"], ["BLPOP jobs 0.2"] * 30], ids=["blocked", "busy"])
def test_subscriber_that_is_never_idle_keeps_its_position(stage, other, monkeypatch, requests) -> None:
    app = stage.application()
    app.call("HELLO 3", "SUBSCRIBE news")
    app.submit(*requests)
    other.call("PUBLISH news first")
    write_beyond_the_buffer(stage, other, monkeypatch)
    app.drops_replies = True
    other.call("PUBLISH news second", "RPUSH jobs job")
    stage.kill(app.node.name)
    replies = [each for each in app.take(len(requests) + 2) if each is not None]
    assert replies == [["message", "news", "first"], ["message", "news", "second"], ["jobs", "job"]]


def test_subscriber_gets_the_reply_to_its_write_before_it_is_closed_for_missed_messages(stage, other, monkeypatch):
    app = stage.application()
    app.call("HELLO 3", "SET n 0", "SUBSCRIBE news")
    monkeypatch.setattr(change_buffer, "CHANGED_ENTRIES_MAX", 2)
    app.drops_replies = True
    app.submit("INCR n")
    for _ in range(5):
        other.call("INCR m")
    stage.cluster.run(0.2)
    app.break_connection()
    stage.run_until(lambda: app.close_reason is not None)
    assert (app.replies, "messages may have been missed" in app.close_reason) == ([1], True)


@pytest.mark.parametrize("is_reply_lost", [False, True])
@pytest.mark.parametrize("how", ["TIMEOUT", "ERROR"])
@pytest.mark.parametrize("command", ["BLPOP q 0", "BLPOP q 100", "XREAD BLOCK 0 STREAMS s $", "CHANGES $ BLOCK 0"])
def test_client_unblock_ends_the_wait(stage, command, how, is_reply_lost) -> None:
    app = stage.application()
    admin = stage.application(stage.followers[0])
    app.submit(command)
    stage.cluster.run(1.5)
    hears = app.hears

    def lose_all_after_the_notice(connection, data) -> None:
        app.hears = hears
        hears(connection, data[: data.index(b"\r\n") + 2])
        app.break_connection()

    if is_reply_lost:
        stage.run_until(lambda: app.core.link.heard_at > stage.cluster.now - 0.01)  # just after a notice ALIVE
        app.hears = lose_all_after_the_notice
    assert admin.call(f"CLIENT UNBLOCK {app.connection} {how}") == 1
    stage.cluster.run(0.4)
    (reply,) = app.replies
    assert reply == f"-{errors.UNBLOCKED}" if how == "ERROR" else reply is None or reply[1] == []


def test_early_empty_reply_ends_a_blocked_changes_at_a_node_that_sends_no_notice_of_unblock() -> None:
    node = ScriptedTransport()
    node.core.submit([["CHANGES", "7", "BLOCK", "0"]], 0.0)
    node.core.received(ATTACHED, 0.0)
    node.core.received(notices.ALIVE.encode(), 1.0)
    node.core.received(b"*2\r\n:8\r\n*0\r\n", 2.0)
    node.core.received(b"*2\r\n:9\r\n*0\r\n", 2.5)
    assert node.delivered == [b"*2\r\n:9\r\n*0\r\n"]


@pytest.mark.parametrize(
    ("error", "gives_up"),
    [
        ("UNAVAILABLE leader lost after a long wait, possibly for this command; it was not executed", True),
        (f"{errors.NOT_RETRIED}; node 2 is unreachable", True),
        ("UNAVAILABLE no leader is reachable from this node; the command was not executed", False),
    ],
)
def test_client_stops_sending_a_request_that_has_made_two_leaders_hang(error, gives_up) -> None:
    node = ScriptedTransport()
    node.core.submit([["KEYS", "*"]], 0.0)
    for second in (1.0, 2.0):
        node.core.received(ATTACHED, second - 1)
        node.core.received(f"-{error}\r\n".encode(), second - 0.5)
        node.core.tick(second)
    node.core.received(ATTACHED, 2.0)
    assert (b"not sent again" in b"".join(node.delivered)) == gives_up


def test_pipeline_of_rejected_commands_is_not_sent_again_and_again(stage) -> None:
    app = stage.application()
    assert len(app.call(*["NOSUCH"] * 600)) == 600
    assert sum(data.count(b"NOSUCH") for _, data in app.sent) < 15 * 600


@pytest.mark.parametrize(
    ("line", "limit_s", "reply"),
    [
        ("BLPOP jobs 1", math.inf, ["jobs", "mail"]),
        ("LPOP jobs", math.inf, "-UNKNOWN"),
        ("BLPOP jobs 1", 120, "-UNKNOWN"),
    ],
)
def test_only_a_blocking_pop_that_may_have_taken_a_job_waits_beyond_the_timeout(stage, line, limit_s, reply) -> None:
    """A lock's wake-up has a time limit, which grows with the lock's TTL."""
    app = stage.application(timeout_s=3.0)
    app.call("RPUSH jobs mail")
    app.drops_replies = True
    app.submit(line, limit_s=limit_s)
    stage.cluster.run(0.3)
    for node in stage.cluster.nodes.values():
        node.paused_until = stage.cluster.now + 20
    app.break_connection()
    stage.cluster.run(20)
    assert app.take(1)[0][: len(reply)] == reply
