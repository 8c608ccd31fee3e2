"""Stored replies are freed once they are delivered, and each user has its own share of the limits."""

import pytest

from client_failover.session import POOL_LARGE_REPLY_MIN
from kvstore.commands.sessions import lifecycle
from kvstore.keyspace.session_table import SMALL_REPLY_MAX, SessionRecord, SessionTable
from tests.client_failover.application import SessionStage, advance_cluster_time
from tests.conversations.stage import PlainClient

JOB = "x" * 3000


@pytest.fixture
def stage():
    stage = SessionStage()
    plain(stage)(*(f"ACL SETUSER {name} on nopass ~* +@all" for name in ("ann", "bob")), f"RPUSH q {JOB} {JOB} {JOB}")
    return stage


def plain(stage, user="default"):
    """Return a function that sends requests on a plain connection, and returns the last reply."""
    client = PlainClient(stage, stage.leader().name)

    def call(*lines) -> str:
        return client.call(*(line.split() for line in lines))[-1].decode()

    call(f"AUTH {user} any")
    return call


def open_session(call) -> str:
    return call("SESSION OPEN").split()[1]


def open_all(call) -> int:
    return next(count for count in range(100) if call("SESSION OPEN").startswith("-SESSIONSFULL"))


@pytest.mark.parametrize(
    "requests", [[], ["BLPOP none 0"], ["XREAD BLOCK 0 STREAMS none $"], ["DEL none"], ["SUBSCRIBE news"], ["GET a"]]
)
def test_delivered_reply_is_freed_whatever_the_connection_does_next(stage, requests) -> None:
    app = stage.application()
    assert app.call("LPOP q") == JOB
    assert stage.keyspace.sessions.bytes > len(JOB)
    app.on_send = lambda data: b"GET" in data and stage.cluster.at(0, app.submit, "GET a")  # reads never end
    app.submit(*requests)
    stage.run_until(lambda: stage.keyspace.sessions.bytes < SMALL_REPLY_MAX, seconds=1.2)
    assert len(stage.keyspace.sessions.records) == 1


def test_connection_of_a_pool_frees_a_large_reply_without_a_timer(stage) -> None:
    app = stage.application(spare_sessions=[])
    app.call(["LPUSH", "q", "x" * POOL_LARGE_REPLY_MIN], "LPOP q")
    assert b"RESULT" in app.sent[-1][1]


def test_result_of_a_freed_reply_does_not_deny_the_execution(stage) -> None:
    call = plain(stage)
    session = open_session(call)
    call(f"SESSION RUN {session} 1 2 LPOP q", f"SESSION RUN {session} 2 2 DEL none")
    assert call(f"SESSION RESULT {session} 1").startswith("-NOSESSION")


def test_each_user_may_open_as_many_sessions_as_are_still_free(stage, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "SESSIONS_MAX", 8)
    assert [open_all(plain(stage, user)) for user in ("ann", "bob", "default")] == [8, 4, 2]


def test_user_at_its_limit_evicts_only_its_own_idle_sessions(stage, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "SESSIONS_MAX", 2)
    ann, bob = plain(stage, "ann"), plain(stage, "bob")
    oldest = open_session(bob)
    open_all(ann)
    advance_cluster_time(stage, 2 * lifecycle.EVICTABLE_AFTER_MS)
    assert (open_all(ann), bob(f"SESSION RUN {oldest} 1 2 INCR n")) == (2, "*1\r\n:1\r\n")


def test_stored_replies_of_one_user_do_not_block_another_and_are_dropped_after_a_minute(stage, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "REPLIES_BYTES_MAX", len(JOB))
    ann, bob = plain(stage, "ann"), plain(stage, "bob")
    first, second = open_session(ann), open_session(ann)
    assert JOB in ann(f"SESSION RUN {first} 1 2 LPOP q")
    assert ann(f"SESSION RUN {second} 1 2 LPOP q").startswith("-SESSIONSFULL")
    assert JOB in bob(f"SESSION RUN {(other := open_session(bob))} 1 2 LPOP q")
    advance_cluster_time(stage, 2 * lifecycle.EVICTABLE_AFTER_MS)
    ann(f"SESSION RUN {second} 2 2 LPOP q")
    assert JOB in ann(f"SESSION RUN {second} 3 2 LPOP q")
    assert (ann(f"SESSION RESULT {first} 1")[:10], JOB in bob(f"SESSION RESULT {other} 1")) == ("-NOSESSION", True)


def test_abandoned_replies_of_other_users_that_fill_the_table_are_dropped_after_a_minute(stage, monkeypatch) -> None:
    monkeypatch.setattr(lifecycle, "REPLIES_BYTES_MAX", len(JOB))
    for user in ("ann", "bob"):
        client = plain(stage, user)
        assert JOB in client(f"SESSION RUN {open_session(client)} 1 2 LPOP q")
    third = plain(stage, "default")
    session = open_session(third)
    assert third(f"SESSION RUN {session} 1 2 LPOP q").startswith("-SESSIONSFULL")
    advance_cluster_time(stage, 2 * lifecycle.EVICTABLE_AFTER_MS)
    third(f"SESSION RUN {session} 2 2 LPOP q")
    assert JOB in third(f"SESSION RUN {session} 3 2 LPOP q")


@pytest.mark.parametrize("deleting", ["ann", "bob"])
def test_deleting_a_user_deletes_its_sessions_and_no_others(stage, deleting) -> None:
    for user in ("ann", "ann", "bob"):
        open_session(plain(stage, user))
    app = stage.application()
    app.call(f"AUTH {deleting} any")
    app.submit("ACL DELUSER ann")
    stage.run_until(lambda: "ann" not in stage.keyspace.users)
    assert {SessionRecord.decode(each).user for each in stage.keyspace.sessions.records.values()} == {"bob"}


def test_connection_does_not_take_the_spare_session_of_another_user(stage) -> None:
    spare = []
    first, second = stage.application(spare_sessions=spare), stage.application(spare_sessions=spare)
    first.call("AUTH ann any", "INCR n")
    first.core.abandon()
    second.call("PING")
    second.lose_reply("INCR n")
    assert (second.take(1), len(spare)) == ([2], 1)


def test_long_wait_holds_one_session_at_a_time(stage, monkeypatch) -> None:
    monkeypatch.setattr("client_failover.session.SESSION_USE_S", 1.0)
    stage.application().submit("BLPOP none 0")
    stage.cluster.run(5.5)
    assert len(stage.keyspace.sessions.records) == 1


def test_session_table_counts_by_user() -> None:
    table = SessionTable()
    for name, user, reply in (("a", "ann", JOB), ("b", "bob", JOB), ("c", "ann", "a b"), ("a", "ann", "")):
        table.put(name, SessionRecord(1, 2, user, reply).encode())
    table.put("b", None)
    ann, bob = table.of("ann"), table.of("bob")
    assert (list(ann.names), ann.large, ann.bytes, bob.names, bob.bytes) == (["c", "a"], {}, table.bytes, {}, 0)


def test_only_replies_that_can_be_dropped_are_candidates_for_eviction() -> None:
    """Others would stay at the head of the candidates, and a hundred of them would stop all eviction."""
    table = SessionTable()
    for name, length in (("kept", SMALL_REPLY_MAX), ("dropped", SMALL_REPLY_MAX + 1)):
        table.put(name, SessionRecord(1, 2, "ann", " " * length).encode())
    assert list(table.of("ann").large) == ["dropped"]
