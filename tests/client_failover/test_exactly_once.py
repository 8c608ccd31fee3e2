"""Requests through the client core execute once and get their one reply, whatever happens to their connection."""

import pytest

from kvstore.commands.sessions import lifecycle
from kvstore.keyspace.session_table import TTL_MS
from tests.client_failover.application import SessionStage, advance_cluster_time, refuse_sessions


@pytest.fixture
def app(stage):
    """An application that has a session."""
    app = stage.application()
    assert app.call("SET opened 1") == "OK"
    return app


def code(reply: str) -> str:
    return reply.split(maxsplit=1)[0]


def test_client_session_executes_a_write_once_if_its_reply_was_lost(app) -> None:
    app.lose_reply("INCR n")
    assert (app.take(1), app.call("GET n"), app.core.counts["recovered"]) == ([1], "1", 1)


def test_client_session_rejects_a_write_that_a_frozen_node_forwards_late(stage, app) -> None:
    app.holds_requests = True
    assert app.call("INCR n") == 1
    app.release_held()
    stage.cluster.run(1.0)
    assert app.call("GET n") == "1"


def test_late_duplicate_of_a_failed_conditional_write_cannot_succeed_afterwards(stage, app) -> None:
    other = stage.application()
    other.call("SET lock other")
    app.holds_requests = True
    assert app.call("SETNX lock mine") == 0
    other.call("DEL lock")
    app.release_held()
    stage.cluster.run(1.0)
    assert other.call("GET lock") is None


def test_late_duplicate_of_a_write_does_not_execute_after_its_client_session_was_closed(stage, app) -> None:
    app.holds_requests = True
    assert app.call("INCR n") == 1
    app.end()
    stage.run_until(lambda: app.core.is_done)
    assert not stage.keyspace.sessions.records
    app.release_held()
    stage.cluster.run(1.0)
    assert stage.application().call("GET n") == "1"


def test_resent_pipeline_keeps_the_first_replies_of_reads_and_failed_conditions_before_a_write(app) -> None:
    app.lose_reply("GET x", "SETNX opened 2", "SET x 1", "DEL opened")
    assert app.take(4) == [None, 0, "OK", 1]


def test_exactly_once_client_returns_the_replies_of_a_pipeline_with_errors_and_local_commands_in_order(app) -> None:
    replies = app.call("SET a x", "INCR a", "PING", "NOSUCH", "RPUSH l 1", "GET", "ACL WHOAMI", "LRANGE l 0 -1")
    codes = [code(each) if isinstance(each, str) else each for each in replies]
    assert codes == ["OK", "-ERR", "PONG", "-ERR", 1, "-ERR", "default", ["1"]]


def test_long_pipeline_executes_once_across_a_leader_kill(stage) -> None:
    app = stage.application(stage.leader().name)
    app.submit(*["INCR n"] * 3000)
    stage.run_until(lambda: len(app.replies) >= 1000)
    stage.kill(stage.leader().name)
    assert app.take(3000) == list(range(1, 3001))


def test_exactly_once_client_delivers_a_script_error_that_looks_like_an_outage(app) -> None:
    assert app.call(["EVAL", "return redis.error_reply('UNKNOWN mine')", "0"]) == "-UNKNOWN mine"


def test_reads_write_no_log_entry_and_open_no_client_session(stage) -> None:
    before = stage.leader().store.last_applied
    app = stage.application()
    assert app.call("GET a", "MULTI", "GET a", "EXEC", "XREAD BLOCK 1 STREAMS s $") == [
        None,
        "OK",
        "QUEUED",
        [None],
        None,
    ]
    assert stage.leader().store.last_applied == before


def test_session_write_that_changes_nothing_appends_no_log_entry(stage, app) -> None:
    before = stage.leader().store.last_applied
    assert (app.call("DEL missing"), stage.leader().store.last_applied) == (0, before)


def test_client_sessions_are_not_keys_and_survive_a_flush(app) -> None:
    assert app.call("DBSIZE", "KEYS *") == [1, ["opened"]]
    app.lose_reply("INCR n", "FLUSHALL", "INCR n")
    assert (app.take(3), app.call("GET n")) == ([1, "OK", 1], "1")


# --- transactions and connection state -------------------------------------------------------------------------


def test_transaction_whose_reply_was_lost_executes_once(app) -> None:
    assert app.call("WATCH n", "MULTI", "INCR n", "SELECT 2") == ["OK", "OK", "QUEUED", "QUEUED"]
    app.lose_reply("EXEC")
    assert app.take(1) == [[1, "OK"]]
    assert app.call("GET n", "SELECT 0", "GET n") == [None, "OK", "1"]


def test_open_transaction_is_restored_after_a_client_failover(stage, app) -> None:
    app.call("MULTI", "INCR n")
    stage.kill(app.node.name)
    assert app.call("INCR n", "EXEC") == ["QUEUED", [1, 2]]


def test_aborted_transaction_stays_aborted_after_a_client_failover(stage, app) -> None:
    app.call("MULTI", "INCR n", "NOSUCH")
    stage.kill(app.node.name)
    assert (code(app.call("EXEC")), app.call("GET n")) == ("-EXECABORT", None)


def test_exec_replies_nil_if_its_watch_was_lost_in_a_client_failover(stage, app) -> None:
    app.call("WATCH n")
    stage.kill(app.node.name)
    assert app.call("MULTI", "INCR n", "EXEC", "MULTI", "INCR n", "EXEC") == ["OK", "QUEUED", None, "OK", "QUEUED", [1]]


def test_login_protocol_database_and_name_are_restored_after_a_client_failover(stage, app) -> None:
    app.call("ACL SETUSER ann on >secret ~a* +set +hset +hgetall +select +acl|whoami +client|getname")
    app.call("HELLO 3 AUTH ann secret SETNAME worker", "SELECT 3", "HSET a f v")
    stage.kill(app.node.name)
    assert app.call("ACL WHOAMI", "CLIENT GETNAME", "HGETALL a") == ["ann", "worker", {"f": "v"}]
    assert [code(each) for each in app.call("SET a1 1", "SET b 1", "SET a2 1")] == ["OK", "-NOPERM", "OK"]


def test_writes_with_client_reply_off_execute_once_and_get_no_reply_after_a_failover(app) -> None:
    app.lose_reply("CLIENT REPLY OFF", "INCR n", "CLIENT REPLY ON", "CLIENT REPLY SKIP", "INCR n", "INCR n")
    assert app.take(2) == ["OK", 3]


def test_exactly_once_client_closes_the_connection_on_an_http_request_before_its_body_executes(stage, app) -> None:
    app.submit("POST / HTTP/1.1", "SET a 1")
    stage.run_until(lambda: app.core.is_done)
    assert (app.replies, stage.application().call("GET a")) == ([], None)


def test_exactly_once_client_does_not_resume_a_connection_that_was_killed_on_purpose(stage, app) -> None:
    stage.application(app.node.name).call(f"CLIENT KILL ID {app.connection}")
    stage.run_until(lambda: app.close_reason is not None)


# --- blocking commands -----------------------------------------------------------------------------------------


def test_element_popped_for_a_lost_connection_is_delivered_after_the_client_reconnects(stage, app) -> None:
    element = "x" * 8 * 2**20
    app.submit("BRPOP q 0")
    stage.cluster.run(0.5)
    app.drops_replies = True
    stage.application().call(["LPUSH", "q", element])
    stage.kill(app.node.name)
    assert app.take(1) == [["q", element]]
    stage.run_until(lambda: stage.keyspace.sessions.bytes < 1000)


def test_blocking_request_resent_after_a_failover_waits_only_for_the_rest_of_its_timeout(stage, app) -> None:
    started = stage.cluster.now
    app.submit("BLPOP q 5")
    stage.cluster.run(3.0)
    stage.kill(app.node.name)
    assert (app.take(1), round(stage.cluster.now - started)) == ([None], 5)


def test_blocking_pop_left_at_the_previous_node_after_a_failover_takes_no_element(stage, app) -> None:
    app.submit("BLPOP q 0")
    stage.cluster.run(0.5)
    app.held.append((app.node.name, app.connection, b""))  # the node does not notice the break
    app.break_connection()
    stage.cluster.run(0.5)
    assert stage.application().call("RPUSH q a b", "LRANGE q 0 -1") == [2, ["b"]]
    assert app.take(1) == [["q", "a"]]


def test_application_that_disconnects_while_blocked_takes_no_element(stage, app) -> None:
    app.submit("BLPOP q 0")
    stage.cluster.run(0.5)
    app.held.append((app.node.name, app.connection, b""))
    app.end()
    stage.run_until(lambda: app.core.is_done)
    assert stage.application().call("RPUSH q a", "LLEN q") == [1, 1]


def test_stream_read_keeps_its_position_across_a_failover(stage, app) -> None:
    app.submit("XREAD BLOCK 0 STREAMS s $")
    stage.cluster.run(0.5)
    app.drops_replies = True
    stage.application().call("XADD s 1-1 f v")
    stage.kill(app.node.name)
    assert app.take(1) == [[["s", [["1-1", ["f", "v"]]]]]]


def test_blocking_request_longer_than_the_session_ttl_survives_a_failover(stage, app, monkeypatch) -> None:
    for name in ("kvstore.commands.sessions.lifecycle.TTL_MS", "kvstore.keyspace.session_table.TTL_MS"):
        monkeypatch.setattr(name, 8000)
    monkeypatch.setattr("client_failover.session.SESSION_USE_S", 2.0)
    app.submit("BLPOP q 0")
    stage.cluster.run(10.0)
    stage.kill(app.node.name)
    stage.cluster.run(1.0)
    stage.application(stage.leader().name).call("RPUSH q a")
    assert (app.take(1), app.core.counts["failovers"]) == ([["q", "a"]], 1)


def test_client_fails_over_from_a_frozen_node_while_its_request_is_blocked(stage, app) -> None:
    app.submit("BLPOP q 0")
    stage.cluster.run(10.0)
    assert app.core.counts["failovers"] == 0
    app.node.paused_until = stage.cluster.now + 100
    started = stage.cluster.now
    stage.run_until(lambda: app.core.counts["failovers"])
    assert stage.cluster.now - started < 1.5


def test_client_does_not_retry_a_frozen_node_while_the_others_elect_a_leader(stage, app) -> None:
    def connect_or_refuse(address) -> None:
        connect(address)
        if app.node is not frozen and stage.cluster.now < started + 1.5:
            stage.cluster.at(stage.cluster.now, app.closed, app.connection)

    frozen, connect, started = app.node, app.connect, stage.cluster.now
    frozen.paused_until, app.connect = started + 100, connect_or_refuse
    app.submit("INCR n")
    assert app.take(1) == [1]
    assert 1.5 < stage.cluster.now - started < 2


# --- limits and rights -----------------------------------------------------------------------------------------


def test_request_with_a_lost_reply_gets_the_unknown_error_if_its_session_has_expired(stage, app) -> None:
    app.drops_replies = True
    app.submit("INCR n")
    stage.cluster.run(0.3)
    advance_cluster_time(stage, TTL_MS + 1000)
    app.break_connection()
    assert (code(app.take(1)[0]), app.call("INCR n")) == ("-UNKNOWN", 2)


@pytest.mark.parametrize("mode", ["SKIP", "OFF"])
def test_connection_is_closed_if_a_request_without_a_reply_has_an_unknown_outcome(stage, app, mode) -> None:
    app.drops_replies = True
    app.submit(f"CLIENT REPLY {mode}", "INCR n", "CLIENT REPLY ON", "GET n")
    stage.cluster.run(0.3)
    advance_cluster_time(stage, TTL_MS + 1000)
    app.break_connection()
    stage.cluster.run(3)
    assert app.replies == []
    assert "may or may not have executed" in app.close_reason


def test_expired_client_session_is_deleted_and_replaced_without_an_error(stage, app) -> None:
    app.call("CONFIG SET notify-keyspace-events KEA")
    advance_cluster_time(stage, TTL_MS + 1000)
    stage.run_until(lambda: not stage.keyspace.sessions.records)
    assert app.call("MULTI", "INCR n", "EXEC") == ["OK", "QUEUED", [1]]


def test_outage_beyond_the_timeout_gives_the_unknown_error_only_to_the_request_in_flight(stage, app) -> None:
    app.drops_replies = True
    app.submit("INCR n", "SELECT 1", "INCR n")
    for name in list(stage.cluster.nodes):
        stage.kill(name)
    assert [code(each) for each in app.take(3)] == ["-UNKNOWN", "-UNAVAILABLE", "-UNAVAILABLE"]
    assert "no node was available for 10 s" in app.close_reason


def test_client_does_not_resend_a_request_to_a_third_node_after_two_crashed_on_it(stage) -> None:
    app = stage.application()
    cluster = stage.cluster

    def crash_on_poison(data) -> None:
        if b"poison" in data:
            node = app.node
            cluster.at(cluster.now, lambda: stage.kill(node.name))
            cluster.at(cluster.now + 0.05, lambda: setattr(node, "is_dead", False))

    app.on_send = crash_on_poison
    assert "not sent again" in app.call("GET poison")
    assert len([node for node, data in app.sent if b"poison" in data]) == 2


def test_client_marks_a_resent_script_to_run_in_a_separate_process(app) -> None:
    app.holds_requests = True
    assert app.call(["EVAL", "return 1", "0"]) == 1
    assert [b"RETRY" in data for _, data in app.sent if b"EVAL" in data] == [False, True]


def test_session_refuses_a_large_reply_without_loss_while_stored_replies_are_at_their_limit(
    stage, app, monkeypatch
) -> None:
    app.call(["RPUSH", "q", "x" * 2000])
    monkeypatch.setattr(lifecycle, "REPLIES_BYTES_MAX", 0)
    assert app.call("DEL opened") == 1
    app.submit("LPOP q")
    stage.cluster.run(2.0)
    assert (app.replies, stage.application().call("LLEN q")) == ([], 1)
    monkeypatch.undo()
    assert app.take(1) == ["x" * 2000]


def test_lost_reply_above_the_stored_size_gives_the_unknown_error_and_no_second_execution(app, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "STORED_REPLY_MAX", 600_000)
    app.call(["RPUSH", "q", "x" * 700_000, "y"])
    app.lose_reply("INCR n", "LPOP q")
    first, second = app.take(2)
    assert (first, code(second), app.call("LLEN q")) == (1, "-UNKNOWN", 1)


def test_only_an_idle_session_is_evicted_at_the_session_limit(stage, app, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "SESSIONS_MAX", 1)
    other = stage.application()
    other.submit("INCR n")
    stage.cluster.run(2.0)
    assert other.replies == []
    advance_cluster_time(stage, lifecycle.EVICTABLE_AFTER_MS)
    assert (other.take(1), len(stage.keyspace.sessions.records)) == ([1], 1)


def test_server_without_sessions_gives_the_unknown_error_for_a_lost_write_and_repeats_reads(monkeypatch) -> None:
    refuse_sessions(monkeypatch)
    app = SessionStage().application()
    assert app.call("INCR n", "INCR n") == [1, 2]
    app.lose_reply("INCR n")
    assert code(app.take(1)[0]) == "-UNKNOWN"
    app.lose_reply("GET n")
    assert app.take(1) == ["3"]
