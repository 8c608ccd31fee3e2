"""WATCH of a key that does not exist."""

import msgspec
import pytest

from kvstore.execution.missing_keys import BYTES_MAX, MissingKeys
from messages.kvstore.call import Transaction, WatchedKey
from tests.kvstore.single_leader import Leader, call

EXECUTED, ABORTED = "*0\r\n", "*-1\r\n"


def calls(text):
    return [call(*line.split()) for line in text.split("; ") if line]


def execute(leader, watch_reply):
    transaction = Transaction(watched=(WatchedKey(db=0, key="a", number=watch_reply[1:-2]),), calls=())
    return leader.ask(msgspec.structs.replace(call("EXEC"), transaction=transaction))[0]


@pytest.mark.parametrize("is_one_batch", [False, True])
@pytest.mark.parametrize(
    ("between", "reply"),
    [
        ("SET a 1; DEL a", ABORTED),
        ("SADD a m; SPOP a", ABORTED),
        ("SET a 1; FLUSHDB", ABORTED),
        ("SET b 1; RENAME b a; RENAME a b", ABORTED),
        ("SET a 1; DEL a; WATCH a", ABORTED),
        ("GET a; DEL a; WATCH a", EXECUTED),
        ("SET b 1; DEL b; FLUSHDB", EXECUTED),
    ],
)
def test_exec_aborts_if_a_watched_missing_key_was_created_and_deleted_again(between, reply, is_one_batch):
    leader = Leader()
    (watched,) = leader.ask(call("WATCH", "a"))
    for batch in [calls(between)] if is_one_batch else [[each] for each in calls(between)]:
        leader.ask(*batch)
    assert execute(leader, watched) == reply


@pytest.mark.parametrize("before", ["", "SET a 1; DEL a"])
def test_deletion_or_expiry_before_watch_does_not_abort_exec(before):
    leader = Leader(("k/0.0/a", "s1:1000:expired"))
    *_, watched = leader.ask(*calls(before), call("WATCH", "a"))
    assert execute(leader, watched) == EXECUTED


def test_exec_detects_a_key_created_by_an_entry_in_flight_during_watch():
    leader = Leader()
    leader.take(call("SET", "a", "1"), connection=2)
    (watched,) = leader.ask(call("WATCH", "a"))
    assert watched.startswith("+0.")
    assert leader.ask(call("GET", "a"), call("DEL", "a")) == ["$1\r\n1\r\n", ":1\r\n"]
    assert execute(leader, watched) == ABORTED


def test_new_leader_aborts_exec_on_a_missing_key_even_if_another_client_watches_it():
    (watched,) = Leader().ask(call("WATCH", "a"))
    successor = Leader()
    successor.ask(call("SET", "b", "1"))
    assert execute(successor, watched) == ABORTED
    successor.ask(call("WATCH", "a"))
    assert execute(successor, watched) == ABORTED


def test_least_recently_watched_missing_keys_are_evicted_from_the_leaders_watch_tracking():
    missing, (first, second, third) = MissingKeys(), (letter * (BYTES_MAX * 2 // 5) for letter in "abc")
    for key in first, second, first, third:
        missing.watch(0, key, 1)
    assert [key[0] for _, key in missing.versions] == ["a", "c"]
