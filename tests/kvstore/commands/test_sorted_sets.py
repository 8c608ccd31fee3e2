"""Replies on sorted sets that cannot be compared with Redis 7.0: it lacks them, or leaves them unspecified."""

from itertools import product

import pytest

from tests.kvstore.commands.batches import Store
from tests.kvstore.commands.reference import Ours, replies, request

BOUNDS = ["-", "+", "[", "(", "[a", "(a", "[b", "(c", "[f", "[\xff"]


def is_within(name: str, low: str, high: str) -> bool:
    is_above = {"-": True, "+": False, "[": name >= low[1:], "(": name > low[1:]}[low[0]]
    return is_above and {"-": False, "+": True, "[": name <= high[1:], "(": name < high[1:]}[high[0]]


def members(reply: str) -> list[str]:
    [(_, parts)] = replies(reply.encode("latin-1"))
    return [name.decode("latin-1") for _, name in parts]


@pytest.mark.parametrize(
    "scores",
    [
        {"a": 1, "b": 2, "c": 3, "d": 4},
        {"d": -1, "": 0, "b": 0, "\xff": 0, "a\0": 2, "c": 2, "a": 3},
        {"": 5, "a": 5, "a\0": 5, "c": 5, "\xff": 5},
    ],
)
def test_sorted_set_lex_commands_select_exactly_the_members_in_the_range(scores: dict[str, int]) -> None:
    """`scores` is in the order of the set."""
    for low, high in product(BOUNDS, BOUNDS):
        store, within = Store(), [name for name in scores if is_within(name, low, high)]
        store.ask("ZADD", "z", *(word for name, score in scores.items() for word in (str(score), name)))
        assert members(store.ask("ZRANGEBYLEX", "z", low, high)) == within
        assert members(store.ask("ZRANGE", "z", low, high, "BYLEX", "LIMIT", "1", "2")) == within[1:3]
        assert members(store.ask("ZREVRANGEBYLEX", "z", high, low, "LIMIT", "1", "2")) == within[::-1][1:3]
        store.ask("ZRANGESTORE", "copy", "z", low, high, "BYLEX")
        assert members(store.ask("ZRANGE", "copy", "0", "-1")) == within
        assert store(("ZLEXCOUNT", "z", low, high), ("ZREMRANGEBYLEX", "z", low, high)) == [f":{len(within)}\r\n"] * 2
        assert members(store.ask("ZRANGE", "z", "0", "-1")) == [name for name in scores if name not in within]


def test_a_lex_range_of_thousands_of_members_with_mixed_scores_is_complete() -> None:
    store, names = Store(), [f"{number:04}" for number in range(3000)]
    store.ask("ZADD", "z", *(word for name in names for word in (f"-{name}", name)))
    assert members(store.ask("ZREVRANGEBYLEX", "z", "(2900", "[0100", "LIMIT", "5", "-1")) == names[105:2900]


@pytest.mark.parametrize(
    ("words", "resp2", "resp3"),
    [
        ("ZRANK z a WITHSCORE", b"*2\r\n:0\r\n$3\r\n1.5\r\n", b"*2\r\n:0\r\n,1.5\r\n"),
        ("ZREVRANK z a withscore", b"*2\r\n:1\r\n$3\r\n1.5\r\n", b"*2\r\n:1\r\n,1.5\r\n"),
        ("ZRANK z x WITHSCORE", b"*-1\r\n", b"_\r\n"),
        ("ZREVRANK nothing a WITHSCORE", b"*-1\r\n", b"_\r\n"),
        ("ZRANK z x", b"$-1\r\n", b"_\r\n"),
        ("ZRANK z a WITHSCORES", *[b"-ERR syntax error\r\n"] * 2),
        ("ZRANK z a WITHSCORE x", *[b"-ERR wrong number of arguments for 'zrank' command\r\n"] * 2),
    ],
)
def test_zrank_withscore_replies_as_in_redis_7_2(words: str, resp2: bytes, resp3: bytes) -> None:
    ours = Ours()
    ours.ask(request("ZADD", "z", "1.5", "a", "2", "b"))
    assert ours.ask(request(*words.split())) == resp2
    ours.ask(request("HELLO", "3"))
    assert ours.ask(request(*words.split())) == resp3


@pytest.mark.parametrize("text", ["0.1", "-1.5", "100000000000000000", "5e+18", "0.000001", "1e-7", "1.2345678e-4"])
def test_a_score_and_a_lua_number_have_the_shortest_form_as_in_redis_7_2(text: str) -> None:
    data = request("ZINCRBY", "a", text, "a") + request("EVAL", f"return redis.call('echo', {text})", "0")
    assert replies(Ours().ask(data)) == [("$", text.encode())] * 2
