"""Clients see events in the order and at the times at which they happened, and every gap is reported."""

import pytest

from messages.entry import Entry
from messages.ids import Instant
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward
from tests.kvstore.commands.reference import replies
from tests.kvstore.single_leader import NOW_MS, Leader, call
from tests.kvstore.stage import followers
from tests.kvstore.stepped_client import Client, clients


@pytest.mark.parametrize("waited_s", [0.55, 0.88])
def test_ttl_of_a_set_pipelined_after_a_blocking_pop_starts_when_the_pop_returns(waited_s) -> None:
    _, waiter, other = clients()
    waiter.ask("BLPOP q 0", "SET lock me PX 700", for_s=waited_s)
    other.ask("RPUSH q x", for_s=0.03)
    assert int(other.ask("PTTL lock")[1:]) >= 660


def test_second_pipelined_blocking_command_waits_for_its_full_timeout() -> None:
    stage, other, waiter = clients()
    waiter.ask("BLPOP q 0", "BLPOP r 1", for_s=0.9)
    pushed_at = stage.cluster.now
    other.ask("RPUSH q x", for_s=2.0)
    assert waiter.heard.endswith(b"*-1\r\n")
    assert 1.0 <= waiter.heard_at - pushed_at < 1.3


def test_subscription_starts_only_after_all_earlier_replies() -> None:
    _, client, _ = clients()
    assert client.ask("PUBLISH c x", "SUBSCRIBE c") == b":0\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"


def test_subscriber_is_disconnected_when_a_snapshot_skips_published_messages() -> None:
    stage, writer, listener = clients(snapshot_entries=5, snapshot_margin=0)
    cluster, lonely = stage.cluster, followers(stage)[0]
    bystander = Client(stage, lonely)
    listener.ask("SUBSCRIBE c")
    cluster.cut = {pair for other in cluster.nodes for pair in ((lonely, other), (other, lonely))}
    cluster.run(5.0)
    writer.ask("PUBLISH c missed")
    for number in range(60):
        writer.ask(f"SET k{number} v", for_s=0.1)
    assert listener.connection in stage.clients
    cluster.cut = set()
    cluster.run(5.0)
    assert listener.connection not in stage.clients
    assert bystander.ask("DBSIZE") == b":60\r\n"


@pytest.mark.parametrize(
    ("asked", "types"),
    [
        (["SADD s new"], [b"set"]),
        (["EXPIRE s 100"], [b"set"]),
        (["SET s text"], [b"string"]),
        (["MULTI", "DEL s", "SADD s new", "EXEC"], [b"none", b"set"]),
        (["SUNIONSTORE s t"], [b"none", b"set"]),
        (["RENAME t s"], [b"none", b"set"]),
        (["SADD second new"], [b"set"]),
    ],
)
def test_change_feed_reports_that_the_old_members_of_a_replaced_key_are_gone(asked, types) -> None:
    _, writer, watcher = clients()
    writer.ask("SADD s old", "SADD t new")
    since = int(writer.ask("CHANGES $").split()[1][1:])
    writer.ask(*asked, for_s=1.0)
    ((_, (_, (_, changes))),) = replies(watcher.ask(f"CHANGES {since} PREFIX s"))
    assert [change[2][1] for _, change in changes] == types


def answered(batches, overtaken_times) -> dict[int, str]:
    """Execute lines of a connection and its command, while a membership change displaces each batch that many times."""
    leader, first = Leader(), 1
    for lines in batches:
        asked = tuple(ForwardedRequest(connection=int(line[0]), call=call(*line.split()[1:])) for line in lines)
        names = {"src": "0002", "dst": "0001", "leader": "0001", "asker": "p"}
        leader.led.accept([Forward(**names, term=1, first=first, settled=0, asked=asked)], Instant(1.0), NOW_MS)
        first += len(asked)
        for _ in range(overtaken_times):
            leader.consensus.take()
            leader.records.apply(Entry(term=1))
            leader.led.overtaken(leader.records.last_applied)
            leader.led.applied(leader.records.last_applied)
        leader.commit()
    assert not leader.led._waiting.busy
    return dict(answer for message in leader.wire.take() for answer in message.answers)


@pytest.mark.parametrize("times", [1, 2])
@pytest.mark.parametrize(
    "batches",
    [
        [["1 RPUSH q x", "1 LPOP q", "1 BLPOP q 0"], ["2 RPUSH q y"]],
        [["1 BLPOP q 0", "2 BLPOP q 0", "3 RPUSH q x"]],
        [["1 BLPOP q 0", "2 BLPOP r q 0", "3 BLPOP r 0"], ["4 RPUSH q x"], ["4 RPUSH r y"], ["4 RPUSH r z"]],
    ],
)
def test_write_batch_executed_again_after_a_membership_change_gives_the_same_replies(batches, times) -> None:
    assert answered(batches, times) == answered(batches, 0)


@pytest.mark.parametrize("times", [0, 1])
def test_blocked_clients_left_over_from_a_full_entry_are_served_first_in_the_next(times, monkeypatch) -> None:
    waiting = [f"{connection} BLMOVE q work LEFT RIGHT 0" for connection in range(5)]
    batches = [[*waiting, "5 BLPOP work 0"], ["8 RPUSH q a b c d e f", "9 LPOP q"]]
    in_one_entry = answered(batches, 0)
    for module in "leader", "request_batch":
        monkeypatch.setattr(f"kvstore.store.{module}.BATCH_BYTES", 1)
    assert answered(batches, times) == in_one_entry


@pytest.mark.parametrize(
    ("asked", "reply"),
    [
        (["MULTI", "PUBLISH c x", "EXEC"], b"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n"),
        (["PUBLISH c x"], b":1\r\n"),
        (["EVAL \"redis.call('publish', 'c', 'x') return 7\" 0"], b":7\r\n"),
        (["PUBLISH c x", "BLPOP q 0"], b":1\r\n"),
    ],
)
def test_subscriber_that_publishes_gets_its_own_message_after_the_reply(asked, reply) -> None:
    stage, *both = clients()
    for client in both:
        client.ask("HELLO 3", "SUBSCRIBE c")
        assert client.ask(*asked) == reply + b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n"
        stage.disconnect(client.connection)


def test_the_age_of_a_connection_follows_the_clock_of_its_node() -> None:
    _, client, _ = clients()
    client.ask("PING", for_s=2.0)
    assert b" age=2 idle=0 " in client.ask("CLIENT INFO")
