"""A request beyond a size limit is refused before the work that it asks for."""

import pytest

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.resp.replies import REPLY_TOO_LARGE
from tests.kvstore.single_leader import call
from util.work import BYTES_PER_UNIT

MB = "x" * 1_000_000


@pytest.fixture(scope="module")
def keyspace() -> Keyspace:
    made = Keyspace()
    batch = BatchExecutor(made, index=1, now_ms=1)
    for words in (("SADD", "s", "a", "bb"), ("HSET", "h", "f", MB), ("ZADD", "z", "1", "a"), ("SET", "v", MB)):
        batch.execute(call(*words))
    batch.execute(call("SADD", "mixed", "a", "x" * 60_000))
    made.apply(batch.changes)
    return made


def refusal(keyspace: Keyspace, *words: str) -> tuple[str, int]:
    batch = BatchExecutor(keyspace, index=2, now_ms=1)
    reply = batch.execute(call(*words))
    assert reply[0] == "-"
    return reply[1:-2], batch.work


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("SRANDMEMBER s -3000000000", REPLY_TOO_LARGE),
        ("SRANDMEMBER s -7000000", REPLY_TOO_LARGE),
        ("HRANDFIELD h -3000000000", REPLY_TOO_LARGE),
        ("HRANDFIELD h -49 WITHVALUES", REPLY_TOO_LARGE),
        ("ZRANDMEMBER z -3000000000", REPLY_TOO_LARGE),
        ("ZRANDMEMBER z -4000000 WITHSCORES", REPLY_TOO_LARGE),
        ("SETRANGE new 3000000000 x", "ERR string exceeds maximum allowed size"),
        ("EVAL return(('x'):rep(1e9)) 0", "ERR script exceeded its memory limit"),
    ],
)
def test_oversized_result_that_follows_from_the_arguments_is_refused_before_the_command_executes(
    keyspace, command: str, error: str
) -> None:
    text, work = refusal(keyspace, *command.split())
    assert text.startswith(error)
    assert work < 100


@pytest.mark.parametrize(
    "words", [("MGET", *["v"] * 1000), ("HMGET", "h", *["f"] * 1000), ("SRANDMEMBER", "mixed", "-6000000")]
)
def test_reply_of_unpredictable_size_is_abandoned_when_it_reaches_the_limit(keyspace, words: tuple[str, ...]) -> None:
    text, work = refusal(keyspace, *words)
    assert text == REPLY_TOO_LARGE
    assert work < 3 * PART_BYTES_MAX // BYTES_PER_UNIT


def test_a_pop_whose_reply_is_too_large_removes_nothing(keyspace, monkeypatch) -> None:
    monkeypatch.setattr("kvstore.executor._REPLY_MAX", 10)
    batch = BatchExecutor(keyspace, index=2, now_ms=1)
    assert batch.execute(call("ZMPOP", "1", "z", "MIN")) == f"-{REPLY_TOO_LARGE}\r\n"
    assert not batch.changes


def test_lua_string_rep_of_an_empty_string_with_a_huge_count_returns_at_once(keyspace) -> None:
    script = "for _ = 1, 1000 do string.rep('', 2e9) end return string.rep(12, '2.5')"
    assert BatchExecutor(keyspace, index=2, now_ms=1).execute(call("EVAL", script, "0")) == "$4\r\n1212\r\n"
