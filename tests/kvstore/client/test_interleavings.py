"""Rare orders of events in which a resumable connection once failed, stalled or lost a message."""

import pytest

from audit.rules.model.snapshot_content import parse_records
from messages.gateway import Skipped
from tests.kvstore.client.application import SessionStage


@pytest.fixture
def stage():
    return SessionStage()


def test_pipeline_of_another_user_than_default_executes_in_that_users_session(stage) -> None:
    app = stage.application()
    app.call("ACL SETUSER ann on >secret ~* +@all", "AUTH ann secret")
    app.lose_reply("INCR n", "GET n", "INCR n")
    assert app.take(3) == [1, "1", 2]
    assert app.call("INCR n", "INCR n") == [3, 4]


def test_subscriber_gets_no_position_after_its_node_has_skipped_messages(stage) -> None:
    app = stage.application()
    app.call("SUBSCRIBE news")
    name, replies = app.node.name, []

    def install_snapshot(data) -> None:
        """Report a snapshot while the request for a position is on its way to the store."""
        if b"MESSAGES" in data:
            app.on_send = lambda _: None
            app.hears = lambda _, reply: replies.append(reply)
            stage.gateways[name].tell(Skipped(last=1))

    app.on_send = install_snapshot
    stage.run_until(lambda: app.core.failovers)
    assert [reply for reply in replies if reply[1:2].isdigit() and reply[:1] == b"+"] == []


def test_audit_accepts_session_records_in_a_snapshot(stage) -> None:
    stage.application().call("INCR n")
    records = stage.keyspace.sessions.records
    read = parse_records(records.items())
    assert (len(records), read.invalid, read.records) == (1, [], records)


def test_session_can_delete_above_the_memory_limit(stage) -> None:
    stage.application().call(["SET", "large", "x" * 3_000_000], "CONFIG SET maxmemory 2000000")
    app = stage.application()
    assert app.call("SET small 1").startswith("-OOM")
    app.lose_reply("DEL large")
    assert (app.take(1), app.call("SET small 1")) == ([1], "OK")
