"""Client-side caching on a connection that moves between nodes, as those of the proxy do."""

import pytest

from client_failover.tracking import TRUSTED_S
from kvstore.connections.local_commands import LOCAL_HANDLERS
from kvstore.execution.errors import CommandError
from tests.client_failover.application import Application, SessionStage
from tests.client_failover.virtual_proxy import Setup
from tests.kvstore.connections.tracking.talk import decoded, requests_in

ON = "CLIENT TRACKING ON"
ALL = ["invalidate", None]
K = ["invalidate", ["k"]]


class App(Application):
    def deliver(self, data: bytes) -> None:
        self.replies += decoded([data])

    def heard(self, seconds: float = 0.3) -> list:
        self._stage.cluster.run(seconds)
        heard, self.replies = self.replies, []
        return heard

    def say(self, lines: str) -> list:
        self.submit(*requests_in(lines))
        return self.heard()


@pytest.fixture
def stage() -> SessionStage:
    return SessionStage()


@pytest.fixture
def app(stage: SessionStage) -> App:
    app = App(stage, stage.followers[0])
    app.say("HELLO 3")
    return app


@pytest.fixture
def writer(stage: SessionStage) -> App:
    return App(stage, stage.leader().name)


def test_options_continue_on_the_next_node_after_the_cache_is_dropped(stage, app: App, writer: App) -> None:
    app.say(f"{ON} BCAST PREFIX k; {ON} BCAST PREFIX j NOLOOP")
    before = app.say("CLIENT TRACKINGINFO")
    stage.kill(app.node.name)
    assert app.heard() == [ALL, ALL]  # the second covers what other connections have read meanwhile
    assert app.say("CLIENT TRACKINGINFO") == before
    writer.say("MSET k 1 other 1")
    assert app.heard() == [K]


@pytest.mark.parametrize("waiting", ["PING", "BLPOP jobs 0"])
def test_cache_is_kept_while_the_node_runs_and_dropped_when_it_freezes(stage, app: App, waiting: str) -> None:
    app.say(f"{ON}; GET k; {waiting}")
    assert app.heard(5) == []
    app.node.paused_until = stage.cluster.now + 10
    assert app.heard(TRUSTED_S + 0.01) == [ALL]


def test_stored_reply_of_a_script_is_not_left_in_the_cache(app: App) -> None:
    app.say(f"{ON}; SET k 1")
    app.lose_reply("""EVAL "redis.call('incr', 'n'); return redis.call('get', 'k')" 0""")
    assert app.heard() == [ALL, "1", ALL]


def test_failover_between_client_caching_and_its_read_drops_the_reply(app: App) -> None:
    app.say(f"{ON} OPTIN; CLIENT CACHING YES")
    app.break_connection()
    assert app.say("GET k") == [ALL, None, ALL]


def test_client_caching_applies_to_one_command_despite_pings_and_sessions(app: App, writer: App) -> None:
    app.say(f"{ON} OPTIN; CLIENT CACHING YES")
    app.heard(1)
    assert app.say("GET k; GET j; INCR n") == [None, None, 1]
    writer.say("MSET k 1 j 1")
    assert app.heard() == [K]


def test_redirect_survives_the_failover_of_both_connections(stage, writer: App) -> None:
    target = App(stage, stage.followers[0])
    source = App(stage, "", nodes=target.nodes)
    number = target.say("CLIENT ID; SUBSCRIBE __redis__:invalidate")[0]
    assert source.say(f"{ON} REDIRECT {number + 1000}; {ON} REDIRECT {number}; GET k")[1:] == ["OK", None]
    stage.kill(target.node.name)
    assert target.heard() == [["message", "__redis__:invalidate", None]]
    assert source.say("GET k; CLIENT GETREDIR") == [None, number]
    writer.say("SET k 1")
    assert (target.heard(), source.heard()) == ([["message", "__redis__:invalidate", ["k"]]], [])


def test_clients_of_a_proxy_get_different_ids_from_different_nodes() -> None:
    """`REDIRECT` finds its target by that ID, and a target keeps the ID from its first node."""
    setup = Setup()
    before = setup.clients(5)
    ids = setup.each(before, "CLIENT ID")
    setup.stage.kill(before[0].node.name)
    ids += setup.each(setup.clients(5), "CLIENT ID")
    assert len(set(ids)) == 10
    assert max(int(each[1:]) for each in ids) < 2**53


def test_redirect_to_an_id_that_two_clients_have_is_refused(stage, app: App) -> None:
    subscriber = App(stage, "", nodes=app.nodes)
    number = subscriber.say("CLIENT ID; SUBSCRIBE __redis__:invalidate")[0]
    app.core.state.tracking.note_id(number)  # the virtual nodes share one counter, unlike real ones
    assert "several clients" in app.say(f"{ON} BCAST REDIRECT {number}")[0]


def test_redirect_to_another_user_names_no_keys_and_reports_a_closed_target(stage, app: App, writer: App) -> None:
    writer.say("ACL SETUSER ann on nopass +@all")
    target = App(stage, "", nodes=app.nodes)
    number = target.say("HELLO 3 AUTH ann x; CLIENT ID")[1]
    app.say(f"{ON} REDIRECT {number}; MGET k j")
    writer.say("SET k 1")
    assert target.heard() == [ALL]
    target.end()
    writer.say("SET j 1")
    assert app.heard() == [["tracking-redir-broken", number]]
    assert list(app.nodes.client_ids.values()) == [[app.core.state.tracking]]


def test_resp2_connection_without_redirect_gets_no_invalidations(writer: App) -> None:
    assert writer.say(f"{ON}; GET k; SET k 1; GET k") == ["OK", None, "OK", "1"]


def test_tracking_connection_avoids_a_node_of_an_older_release(stage, app: App, writer: App, monkeypatch) -> None:
    def refuse_once(*_) -> str:
        monkeypatch.undo()
        raise CommandError("ERR unknown subcommand")

    app.say(ON)
    first = app.node
    app.break_connection()
    monkeypatch.setitem(LOCAL_HANDLERS, "session|invalidations", refuse_once)
    assert app.say("GET k") == [ALL, None]
    assert app.node is not first
    writer.say("SET k 1")
    assert app.heard() == [K]
