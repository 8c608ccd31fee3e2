"""A command that sets a connection's state can fail in an outage; the requests after it must not run without it."""

import pytest

from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from messages.kvstore.gateway import LeaderReachability
from tests.kvstore.gateway.single_gateway import LEADER, OLD, Follower
from tests.kvstore.scripted_client import ScriptedClient
from tests.kvstore.stage import Stage

TRANSACTION = ("MULTI", "SET a 1", "EXEC")


def logged_in() -> Follower:
    node = Follower({})
    node.send("PING")
    node.confirm({})
    assert node.replies() == ["PONG"]
    return node


def after_failed_watch(stage: str = "unsent") -> Follower:
    node = Follower({}) if stage == "login" else logged_in()
    if stage != "sent":
        node.gateway.on_receive(LeaderReachability(leader=None))
    node.send("WATCH a")
    node.wait(REPLY_TIMEOUT_S)
    assert node.replies() == ["UNAVAILABLE"]
    node.gateway.on_receive(LeaderReachability(leader=LEADER))
    if stage == "login":
        node.send("PING")
        node.confirm({})
        node.replies()
    return node


@pytest.mark.parametrize("stage", ["login", "unsent", "sent"])
def test_exec_is_refused_once_after_a_watch_that_failed_in_an_outage(stage: str) -> None:
    node = after_failed_watch(stage)
    node.send(*TRANSACTION)
    assert (node.replies(), "EXEC" in node.commands()) == (["OK", "QUEUED", "EXECABORT"], False)
    node.send(*TRANSACTION)
    assert node.commands()[-1] == "EXEC"


@pytest.mark.parametrize("lines", [("UNWATCH",), ("MULTI", "DISCARD")])
def test_watch_that_failed_in_an_outage_is_cleared_like_any_other_watch(lines) -> None:
    node = after_failed_watch()
    node.send(*lines, *TRANSACTION)
    assert node.commands() == ["EXEC"]


def test_exec_replies_nil_if_one_of_several_watches_has_failed(monkeypatch) -> None:
    monkeypatch.setattr("kvstore.connections.multi.PART_BYTES_MAX", 1000)
    stage = Stage(1)
    stage.cluster.run(3.0)
    requests = [("WATCH", "a" * 2000), ("WATCH", "b"), ("MULTI",), ("SET", "a", "1"), ("EXEC",), ("EXISTS", "a")]
    client = ScriptedClient(stage, stage.leader().name, lambda: requests, pause_s=100)
    client.begin()
    stage.cluster.run(1.0)
    refused, *answers = [each.answer for each in client.done[:6]]
    assert ("exceeds the limit" in str(refused), answers) == (True, ["OK", "OK", "QUEUED", None, 0])


@pytest.mark.parametrize("line", ["AUTH ann old", "CLIENT REPLY OFF", "SUBSCRIBE a", "PSUBSCRIBE a*", "MONITOR"])
def test_connection_is_closed_after_a_command_that_changes_its_mode_is_refused_in_an_outage(line: str) -> None:
    node = Follower(OLD, is_running=False)
    node.send(line, "SET a 1")
    node.wait(REPLY_TIMEOUT_S)
    assert node.replies() == ["UNAVAILABLE", "closed"]


@pytest.mark.parametrize("line", ["AUTH ann new", "HELLO 3 AUTH ann new"])
def test_requests_do_not_run_as_the_previous_user_after_a_login_that_cannot_be_checked(line: str) -> None:
    node = logged_in()
    node.gateway.on_receive(LeaderReachability(leader=None))
    node.send(line, "SET a 1")
    node.wait(1.0)
    node.gateway.on_receive(LeaderReachability(leader=LEADER))
    assert (node.replies(), node.commands()) == (["UNAVAILABLE", "closed"], [])


@pytest.mark.parametrize("is_logged_in", [True, False])
@pytest.mark.parametrize(("queued", "last"), [("SELECT 1", "closed"), ("GET a", "PONG")])
def test_a_transaction_that_fails_in_an_outage_closes_the_connection_if_it_had_a_select(is_logged_in, queued, last):
    node = logged_in() if is_logged_in else Follower({})
    node.gateway.on_receive(LeaderReachability(leader=None))
    node.send("MULTI", queued, "EXEC", "PING")
    node.wait(REPLY_TIMEOUT_S)
    assert node.replies() == ["OK", "QUEUED", "UNAVAILABLE", last]
