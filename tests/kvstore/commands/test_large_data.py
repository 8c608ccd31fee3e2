"""Data that the store has accepted does not make a client's next step fail for ever."""

import json

import pytest

from kvstore.commands import scan
from kvstore.execution import paging
from kvstore.keyspace.records import VALUE_BYTES_MAX
from kvstore.lua import runner
from tests.kvstore.commands.batches import Store
from tests.protocol.resp.decoding import decode_all

RESERVE = """
    local job = redis.call('lpop', 'ready')
    local reserved = cjson.decode(job)
    reserved.attempts = reserved.attempts + 1
    reserved = cjson.encode(reserved)
    redis.call('zadd', 'k', 1, reserved)
    return {job, reserved}
"""
MOVE_DUE = """
    local jobs = redis.call('zrangebyscore', 'k', 0, 1)
    redis.call('zremrangebyrank', 'k', 0, #jobs - 1)
    redis.call('rpush', 'ready', unpack(jobs))
    return jobs
"""


@pytest.fixture
def ask(monkeypatch):
    monkeypatch.setattr(runner, "STEPS_MAX", 10**9)  # a real node limits the time instead
    store = Store()

    def ask(*words):
        (reply,) = store(words)
        return reply if reply.startswith("-") else decode_all(reply)[0]

    return ask


@pytest.fixture
def _small_pages(monkeypatch):
    for module in (paging, scan):
        monkeypatch.setattr(module, "PAGE_BYTES_MAX", 100_000)


@pytest.mark.parametrize(
    ("add", "remove"),
    [
        ("SADD k ?", "SREM"),
        ("ZADD k 1 ?", "ZREM"),
        ("GEOADD k 1 1 ?", "ZREM"),
        ("HSET k ? ?", "HDEL"),
        ("HSETEX k EX 9 FIELDS 1 ? ?", "HDEL"),
    ],
)
def test_member_has_the_limit_of_a_value(ask, add, remove):
    def adding(member):
        return [member if word == "?" else word for word in add.split()]

    largest = "\0" * VALUE_BYTES_MAX  # six times as long in JSON
    assert "exceeds maximum allowed size" in ask(*adding(largest + "x"))
    assert [ask(*adding("small")), ask(*adding(largest)), ask("COPY", "k", "copy")] == [1, 1, 1]
    assert [ask(remove, key, largest) for key in ("k", "copy", "k")] == [1, 1, 0]


@pytest.mark.sweep
def test_script_can_reserve_a_job_of_the_largest_size(ask):
    ask("RPUSH", "ready", json.dumps({"attempts": 0, "body": 's:9:"some text";' * (VALUE_BYTES_MAX // 18 - 2)}))
    assert [json.loads(each)["attempts"] for each in ask("EVAL", RESERVE, "0")] == [0, 1]


@pytest.mark.sweep
def test_script_can_move_due_jobs_of_36_mb(ask):
    for number in range(40):
        ask("ZADD", "k", str(1 + number // 18), str(number).ljust(1_990_000))
    assert len(ask("EVAL", MOVE_DUE, "0")) == 18
    assert (ask("LLEN", "ready"), ask("ZCARD", "k")) == (18, 22)


@pytest.mark.sweep
def test_script_that_keeps_all_that_it_reads_still_meets_a_memory_limit(ask):
    ask("SET", "k", "x" * 4_000_000)
    hoarding = "local all = {} for i = 1, 90 do all[i] = redis.call('get', 'k') .. i end"
    assert "exceeded its memory limit" in ask("EVAL", hoarding, "0")


@pytest.mark.usefixtures("_small_pages")
@pytest.mark.parametrize(("add", "command"), [("SADD k ?", "SSCAN"), ("ZADD k 1 ?", "ZSCAN"), ("HSET k ? 1", "HSCAN")])
def test_scan_of_large_members_returns_each_once_in_bounded_replies(ask, add, command):
    members = [f"{number:02}".ljust(number * 6000) for number in range(20)]
    for member in members:
        ask(*(member if word == "?" else word for word in add.split()))
    found, cursor = [], None
    while cursor != "0":
        cursor, words = ask(command, "k", cursor or "0", "COUNT", "100")
        page = [word for word in words if word != "1"]
        assert len(page) == 1 or 0 < sum(map(len, page)) <= 100_000
        found += page
    assert sorted(found) == members


@pytest.mark.usefixtures("_small_pages")
def test_consumers_of_large_entries_get_each_once_in_bounded_replies(ask):
    def ids(line):
        return [key + id_[0] for key, entries in ask(*line.split()) for id_, _ in entries]

    for key in "ab":
        for number in "123":
            ask("XADD", key, number, "job", "x" * 40_000)
        ask("XGROUP", "CREATE", key, "g", "0")
    assert ids("XREAD BLOCK 1 STREAMS a b 2 0") == ["a3", "b1"]
    assert len(ids("XREAD STREAMS a b 0 0")) == 6
    assert [ids("XREADGROUP GROUP g c STREAMS a b > >") for _ in range(3)] == [["a1", "a2"], ["a3", "b1"], ["b2", "b3"]]
    assert ask("XAUTOCLAIM", "a", "g", "d", "999", "0") == ["0-0", [], []]
    cursor, claimed, _ = ask("XAUTOCLAIM", "a", "g", "d", "0", "0")
    assert (cursor, len(claimed)) == ("3-0", 2)
    assert [owner for _, owner, *_ in ask("XPENDING", "a", "g", "-", "+", "9")] == ["d", "d", "c"]


@pytest.mark.sweep
@pytest.mark.parametrize(("size", "count"), [(7_999_950, 6), (7_999_965, 5)])
def test_stream_reply_ends_early_only_if_it_would_be_refused(ask, size, count):
    for number in "123456":
        ask("XADD", "s", number, "f", "x" * size)
    ask("XGROUP", "CREATE", "s", "g", "0")
    assert ("reply is too large" in ask("XREAD", "STREAMS", "s", "0")) == (count < 6)
    assert len(ask("XREAD", "BLOCK", "1", "STREAMS", "s", "0")[0][1]) == count
    assert len(ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")[0][1]) == count
    ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
    assert len(ask("XAUTOCLAIM", "s", "g", "d", "0", "0")[1]) == count


@pytest.mark.sweep
@pytest.mark.parametrize(("size", "count"), [(7_999_981, 6), (7_999_982, 5)])
def test_scan_ends_early_only_if_its_reply_would_be_refused(ask, size, count):
    for field in "123456":
        ask("HSET", "h", field, "x" * size)
    cursor, words = ask("HSCAN", "h", "0")
    assert (len(words), cursor == "0") == (2 * count, count == 6)
