"""A subscriber that moves to another node gets each message once and in order, or its connection is closed."""

import pytest

from kvstore.store import change_buffer
from tests.client_failover.application import SessionStage


@pytest.fixture
def publisher(stage):
    return stage.application(stage.leader().name)


def publish(publisher, numbers, channel="news") -> None:
    for number in numbers:
        publisher.call(f"PUBLISH {channel} {number}")


@pytest.mark.parametrize("protocol", [2, 3])
def test_messages_published_during_a_failover_arrive_once_and_in_order(stage, publisher, protocol) -> None:
    app = stage.application()
    app.call(f"HELLO {protocol}", "SUBSCRIBE news")
    publish(publisher, range(3))
    stage.run_until(lambda: len(app.replies) == 3)
    app.drops_replies = True
    publish(publisher, range(3, 6))
    stage.kill(app.node.name)
    publish(publisher, range(6, 9))
    stage.cluster.run(3.0)
    assert app.replies == [["message", "news", str(number)] for number in range(9)]


@pytest.mark.parametrize("seed", range(8))
def test_subscriber_continues_when_its_connection_breaks_at_any_byte(seed) -> None:
    stage = SessionStage(seed)
    app, publisher = stage.application(), stage.application(stage.followers[1])
    app.submit("SUBSCRIBE news", "PSUBSCRIBE n* *s", "SSUBSCRIBE news")
    app.take(4)
    hears = app.hears

    def hear_part(connection, data) -> None:
        if connection == app.connection and b"message" in data and stage.random.random() < 0.3:
            hears(connection, data[: stage.random.randrange(len(data))])
            app.break_connection()
        else:
            hears(connection, data)

    app.hears = hear_part
    for number in range(0, 60, 3):
        publisher.call(*(f"{name} news {number + each}" for each in range(3) for name in ("PUBLISH", "SPUBLISH")))
        stage.cluster.run(0.15)
    stage.cluster.run(3.0)
    assert app.core.counts["failovers"]
    for head in (["message", "news"], ["pmessage", "n*", "news"], ["pmessage", "*s", "news"], ["smessage", "news"]):
        assert [int(each[-1]) for each in app.replies if each[:-1] == head] == list(range(60))


def test_subscription_whose_confirmation_was_lost_is_confirmed_once(stage, publisher) -> None:
    app = stage.application()
    app.call("SUBSCRIBE news")
    app.drops_replies = True
    publish(publisher, [1])
    app.lose_reply("SUBSCRIBE sport")
    assert app.take(2) == [["message", "news", "1"], ["subscribe", "sport", 2]]
    app.submit("UNSUBSCRIBE", "SET a 1")
    assert app.take(3) == [["unsubscribe", "news", 1], ["unsubscribe", "sport", 0], "OK"]


def test_quiet_subscriber_survives_a_failover_after_many_other_entries(stage, publisher, monkeypatch) -> None:
    monkeypatch.setattr(change_buffer, "CHANGED_ENTRIES_MAX", 20)
    app = stage.application()
    app.call("SUBSCRIBE news")
    for _ in range(50):
        publisher.call("INCR n")
    stage.cluster.run(1.5)
    stage.kill(app.node.name)
    publish(publisher, [1])
    assert app.take(1) == [["message", "news", "1"]]


def test_subscriber_connection_is_closed_if_no_node_has_the_missed_messages(stage, publisher, monkeypatch) -> None:
    monkeypatch.setattr(change_buffer, "CHANGED_ENTRIES_MAX", 5)
    app = stage.application()
    app.call("SUBSCRIBE news")
    app.drops_replies = True
    publish(publisher, range(20))
    stage.cluster.run(0.2)
    app.break_connection()
    stage.run_until(lambda: app.close_reason is not None)
    assert (app.replies, "messages may have been missed" in app.close_reason) == ([], True)


def test_idle_subscriber_fails_over_from_a_frozen_node(stage, publisher) -> None:
    app = stage.application()
    app.call("SUBSCRIBE news")
    app.node.paused_until = stage.cluster.now + 100
    started = stage.cluster.now
    publish(publisher, [1])
    assert (app.take(1), stage.cluster.now - started < 2.5) == ([["message", "news", "1"]], True)
