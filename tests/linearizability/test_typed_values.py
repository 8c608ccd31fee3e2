"""Hashes and sets are checked, including random replies and unknown outcomes."""

from random import Random

import hiredis
import pytest

from linearizability import ERROR, Request
from simulator.virtual.redis.transcript import plain
from simulator.virtual.redis.workloads.random_hashes_and_sets import HASH_AND_SET_KEYS, RandomHashesAndSets
from simulator.virtual.redis.workloads.random_ordered import ORDERED_KEYS, RandomOrdered
from tests.kvstore.commands.reference import Ours, request
from tests.linearizability.histories import History, asked, judged
from tests.sizes import sized

RIGHT: dict[str, History] = {
    "fields are told in any order, and in pairs or not": [
        asked("HSET h a 1 b 2", 2, 0, 1),
        asked("HGETALL h", ("b", "2", "a", "1"), 2, 3),
        asked("HSCAN h 0", ("0", ("b", "2", "a", "1")), 4, 5),
        asked("HRANDFIELD h 2 WITHVALUES", (("b", "2"), ("a", "1")), 6, 7),
        asked("HRANDFIELD h -3", ("b", "b", "a"), 8, 9),
        asked("HKEYS h", ("b", "a"), 10, 11),
    ],
    "whatever was drawn is gone": [
        asked("SADD s a b c", 3, 0, 1),
        asked("SPOP s", "b", 2, 3),
        asked("SPOP s 1", ("a",), 4, 5),
        asked("SMEMBERS s", ("c",), 6, 7),
    ],
    "nobody knows what was drawn, but it was one": [
        asked("SADD s a b c", 3, 0, 1),
        asked("SPOP s", None, 2),
        asked("SMEMBERS s", ("a", "b", "c"), 2, 3),
        asked("SMEMBERS s", ("a", "c"), 4, 5),
    ],
    "nobody knows what was drawn in a transaction, or whether it was": [
        asked("SADD s a b", 2, 0, 1),
        asked("SPOP s;SADD t x", None, 2),
        asked("SMEMBERS s", ("b",), 4, 5),
        asked("SCARD t", 1, 6, 7),
    ],
    "a key takes what it has along": [
        asked("SADD s a b", 2, 0, 1),
        asked("RENAME s t", "OK", 2, 3),
        asked("COPY t s REPLACE", 1, 4, 5),
        asked("SREM t a", 1, 6, 7),
        asked("SDIFF s t", ("a",), 8, 9),
        asked("RENAME none t", ERROR, 10, 11),
    ],
    "what has another type is refused, and gives way to a text": [
        asked("HSET h a 1", 1, 0, 1),
        asked("SADD h a", ERROR, 2, 3),
        asked("GET h", ERROR, 4, 5),
        asked("SET h x", "OK", 6, 7),
        asked("HGET h a", ERROR, 8, 9),
        asked("GET h", "x", 10, 11),
    ],
    "members are told in the order of their scores, which are numbers or texts": [
        asked("ZADD z 2 a 1 b 1 c", 3, 0, 1),
        asked("ZRANGE z 0 -1 WITHSCORES", ("b", "1", "c", "1", "a", "2"), 2, 3),
        asked("ZRANGE z (1 5 BYSCORE WITHSCORES", (("a", 2.0),), 4, 5),
        asked("ZPOPMIN z", ("b", "1"), 6, 7),
        asked("ZINCRBY z 0.5 a", 2.5, 8, 9),
        asked("ZADD z GT CH 1 a 3 c", 1, 10, 11),
        asked("ZRANK z c", 1, 12, 13),
    ],
    "elements are told and taken in their order": [
        asked("RPUSH l a b a", 3, 0, 1),
        asked("LINSERT l BEFORE b c", 4, 2, 3),
        asked("LMOVE l l LEFT RIGHT", "a", 4, 5),
        asked("LRANGE l 0 -1", ("c", "b", "a", "a"), 6, 7),
        asked("LREM l 1 a", 1, 8, 9),
        asked("RPOPLPUSH l m", "a", 10, 11),
        asked("LPOP l 5", ("c", "b"), 12, 13),
        asked("LPOP l 5", None, 14, 15),
        asked("LSET l 0 x", ERROR, 16, 17),
    ],
    "a set ends, however it has changed": [
        asked("SADD s a", 1, 0, 0.1),
        asked("PEXPIRE s 1000", 1, 0.2, 0.3),
        asked("SADD s b", 1, 0.4, 0.5),
        asked("SMEMBERS s", (), 1.5, 1.6),
    ],
}

WRONG: dict[str, History] = {
    "a field is lost": [asked("HSET h a 1 b 2", 2, 0, 1), asked("HGETALL h", ("a", "1"), 2, 3)],
    "a number is added twice": [asked("HINCRBY h a 1", 1, 0, 1), asked("HINCRBY h a 1", 3, 2, 3)],
    "a member is drawn that is not there": [asked("SADD s a", 1, 0, 1), asked("SRANDMEMBER s", "b", 2, 3)],
    "a member is drawn twice": [asked("SADD s a b", 2, 0, 1), asked("SRANDMEMBER s 2", ("a", "a"), 2, 3)],
    "a member is taken twice": [
        asked("SADD s a b", 2, 0, 1),
        asked("SPOP s", "a", 2, 3),
        asked("SPOP s", "a", 4, 5),
    ],
    "one was taken, and two are gone": [
        asked("SADD s a b c", 3, 0, 1),
        asked("SPOP s", None, 2),
        asked("SMEMBERS s", ("c",), 4, 5),
    ],
    "what was taken comes back": [
        asked("SADD s a b", 2, 0, 1),
        asked("SPOP s", None, 2),
        asked("SMEMBERS s", ("a",), 3, 4),
        asked("SMEMBERS s", ("a", "b"), 5, 6),
    ],
    "a set is taken for a hash": [asked("SADD s a", 1, 0, 1), asked("HLEN s", 1, 2, 3)],
    "a scan ends too early": [asked("SADD s a", 1, 0, 1), asked("SSCAN s 0", ("7", ("a",)), 2, 3)],
    "the wrong end is taken": [asked("ZADD z 2 a 1 b", 2, 0, 1), asked("ZPOPMIN z", ("a", "2"), 2, 3)],
    "members are out of order": [asked("ZADD z 2 a 1 b", 2, 0, 1), asked("ZRANGE z 0 -1", ("a", "b"), 2, 3)],
    "a score is lost": [asked("ZADD z 2 a", 1, 0, 1), asked("ZINCRBY z 1 a", "1", 2, 3)],
    "an element is taken twice": [
        asked("RPUSH l a b", 2, 0, 1),
        asked("LPOP l", "a", 2, 3),
        asked("LPOP l", "a", 4, 5),
    ],
    "a set stays for good": [
        asked("SADD s a", 1, 0, 0.1),
        asked("PEXPIRE s 1000", 1, 0.2, 0.3),
        asked("SMEMBERS s", ("a",), 3, 4),
    ],
}


@pytest.mark.parametrize("history", RIGHT.values(), ids=RIGHT)
def test_linearizable_collection_history_is_accepted(history: History) -> None:
    assert judged(history) == ""


@pytest.mark.parametrize("history", WRONG.values(), ids=WRONG)
def test_non_linearizable_collection_history_is_rejected(history: History) -> None:
    explanation = judged(history)
    assert "is not linearizable together with" in explanation or "no request invoked by then" in explanation


def answered_in_turn(seed: int, protocol: str, some: type[RandomHashesAndSets | RandomOrdered]) -> list[Request]:
    """The history of one sequential client against the store's real command executor."""
    rng, ours, reader = Random(seed), Ours(), hiredis.Reader()
    holdings = some(rng, lambda: f"v{rng.random()}")
    ours.ask(request("HELLO", protocol))
    history = []
    for at in range(150):
        asked_for = holdings.read() if rng.random() < 0.4 else holdings.write()
        if asked_for[0] in {"PEXPIRE", "PERSIST", "PUBLISH"}:
            continue
        reader.feed(ours.ask(request(*asked_for)))
        answer = plain(reader.gets())
        history.append(Request(client="a", asked=asked_for, answered=answer, invoked_at=at, returned_at=at + 0.5))
    return history


@pytest.mark.parametrize("protocol", ["2", "3"])
@pytest.mark.parametrize("seed", range(sized(10)))
@pytest.mark.parametrize(("some", "keys"), [(RandomHashesAndSets, HASH_AND_SET_KEYS), (RandomOrdered, ORDERED_KEYS)])
def test_linearizability_checker_accepts_the_real_stores_replies_to_every_command(
    seed: int, protocol: str, some: type[RandomHashesAndSets | RandomOrdered], keys: tuple[str, ...]
) -> None:
    history = answered_in_turn(seed, protocol, some)
    assert judged(history) == ""
    assert {word for each in history for word in each.asked} >= set(keys)
