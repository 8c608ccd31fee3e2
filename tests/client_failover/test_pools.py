"""The parts of the client core that serve a connection pool: time limits, and sessions that change connections."""

import pytest

from client_failover.connection import Errand
from client_failover.link import UntrustedError, UntrustedReason
from tests.client_failover.application import SessionStage, refuse_sessions


@pytest.fixture
def spare():
    return []


@pytest.fixture
def app(stage, spare):
    """A pool's connection that has a session."""
    app = stage.application(spare_sessions=spare)
    assert app.call("SET opened 1") == "OK"
    return app


def test_client_time_limit_ends_a_request_and_moves_the_client_off_the_silent_node(stage, app) -> None:
    first, started = app.nodes.current, stage.cluster.now
    app.holds_requests = True
    app.submit("INCR n", "SELECT 1", limit_s=0.2)
    stage.run_until(lambda: app.core.is_done)
    assert (app.core.failure[1:], round(stage.cluster.now - started, 1)) == ((2, 1), 0.2)
    assert app.nodes.current != first


def test_client_time_limit_excludes_the_blocking_time_and_ends_with_its_request(stage, app) -> None:
    app.submit("BLPOP q 3", limit_s=0.2)
    assert app.take(1) == [None]
    stage.cluster.run(1.0)
    assert app.call("INCR n") == 1


def test_next_pooled_connection_reuses_an_abandoned_session_and_its_late_request_does_not_execute(
    stage, app, spare
) -> None:
    app.holds_requests = True
    app.submit("INCR n")
    app.core.abandon()
    second = stage.application(spare_sessions=spare)
    assert second.call("SET n 10") == "OK"
    app.release_held()
    stage.cluster.run(1.0)
    assert (second.call("GET n"), len(stage.keyspace.sessions.records)) == ("10", 1)


def test_abandoned_blocking_pop_takes_no_element_from_the_next_pooled_connection(stage, app, spare) -> None:
    app.submit("BLPOP q 0")
    stage.cluster.run(0.5)
    app.held.append((app.node.name, app.connection, b""))  # the node does not notice the disconnect
    app.core.abandon()
    second = stage.application(spare_sessions=spare)
    second.submit("BLPOP q 5")
    stage.cluster.run(0.5)
    stage.application().call("RPUSH q a")
    assert second.take(1) == [["q", "a"]]


def test_one_pooled_connection_can_close_the_sessions_of_all_connections_of_its_pool(stage, app, spare) -> None:
    others = [stage.application(spare_sessions=spare) for _ in range(3)]
    for other in others:
        other.call("INCR n")
    for other in others:
        other.core.abandon()
    assert len(stage.keyspace.sessions.records) == 4
    app.core.begin(Errand.FREE_SESSIONS)
    assert (app.call("QUIT"), len(stage.keyspace.sessions.records), spare) == ("OK", 0, [])


def test_exception_from_a_signal_handler_closes_the_client_connection_instead_of_stalling_it(app) -> None:
    def interrupt(_):
        raise KeyboardInterrupt

    app.on_send = interrupt
    with pytest.raises(KeyboardInterrupt):
        app.submit("INCR n")
    assert (app.core.is_done, app.take(1)[0].split()[0]) == (True, "-UNKNOWN")


def test_lost_write_without_a_session_ends_a_pooled_connection_at_once(monkeypatch, spare) -> None:
    refuse_sessions(monkeypatch)
    app = SessionStage().application(spare_sessions=spare)
    assert app.call("INCR n") == 1
    app.lose_reply("INCR n")
    assert (app.core.is_done, app.core.failure.in_doubt) == (True, 1)


def test_client_gives_up_once_the_tls_certificate_of_every_node_was_rejected(stage) -> None:
    app = stage.application()
    app.submit("GET n")
    for _ in app.nodes.addresses:
        assert app.close_reason is None
        app.core.disconnected(UntrustedReason("expired"), stage.cluster.now)
    assert app.close_reason.startswith("no node's TLS certificate could be verified")
    assert isinstance(app.core.failure.error, UntrustedError)


def test_reason_that_only_mentions_a_certificate_does_not_end_the_search(stage) -> None:
    app = stage.application()
    app.submit("GET n")
    for _ in app.nodes.addresses:
        app.core.disconnected("its TLS certificate was rejected: expired", stage.cluster.now)
    assert app.close_reason is None
