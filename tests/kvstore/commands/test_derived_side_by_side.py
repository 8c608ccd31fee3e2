"""Bitmaps, HyperLogLog, geo, SORT and LCS reply as Redis does, and stay within their limits."""

from random import Random
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.commands import bitmaps, sort
from kvstore.execution.subsequence import LCS_BYTES_MAX
from kvstore.executor import BatchExecutor
from kvstore.keyspace.edits import apply_edit
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import VALUE_BYTES_MAX
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.commands.comparing import compare
from tests.kvstore.commands.reference import Real
from tests.kvstore.commands.strategies import KEYS
from tests.kvstore.commands.strategies_derived import GROUPS, HYPERLOGLOG_WRITES
from tests.kvstore.single_leader import call
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

SPARSE_HEADER = "HYLL\x01" + "\0" * 10 + "\x80"
DENSE_HEADER = "HYLL\0" + "\0" * 10 + "\x80"


@pytest.mark.processes
@pytest.mark.parametrize("group", GROUPS)
@settings(max_examples=sized(200), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(data=st.data(), protocol=st.sampled_from("23"), together=st.integers(1, 25))
def test_bitmap_hyperloglog_geo_sort_and_lcs_commands_reply_as_in_redis(
    real: Real, group: str, data: st.DataObject, protocol: str, together: int
) -> None:
    other_type = data.draw(st.lists(st.tuples(st.just("RPUSH"), KEYS, st.just("v")), max_size=1))
    compare(real, [*other_type, *data.draw(GROUPS[group]), *data.draw(GROUPS[group])], protocol, together)


@pytest.mark.processes
@settings(max_examples=sized(60), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(writes=st.lists(HYPERLOGLOG_WRITES, min_size=1, max_size=8))
def test_a_hyperloglog_has_the_same_bytes_as_in_redis(real: Real, writes: list[tuple[str, ...]]) -> None:
    compare(real, [words for write in writes for words in (write, ("GET", write[1]))], "2")


@pytest.mark.processes
@pytest.mark.parametrize("size", [30, 250, 600])
def test_hyperloglogs_that_grow_and_merge_have_the_same_bytes_as_in_redis(real: Real, size: int) -> None:
    calls: list[tuple[str, ...]] = []
    for step in range(6):
        key, elements = "ab"[step % 2], [f"{step} {number}" for number in range(size)]
        calls += [("PFADD", key, *elements[20:]), *(("PFADD", key, each) for each in elements[:30]), ("GET", key)]
        calls += [("PFMERGE", "c", "a", "b"), ("GET", "c"), ("PFCOUNT", "a", "b")]
    compare(real, [*calls, ("PFCOUNT", "c"), ("PFCOUNT", "c")], "2")


@pytest.mark.processes
def test_a_hyperloglog_becomes_dense_at_the_same_element_as_in_redis(real: Real) -> None:
    calls = [("PFADD", "a", *map(str, range(1600)))]
    calls += [words for number in range(1600, 1750) for words in (("PFADD", "a", str(number)), ("STRLEN", "a"))]
    compare(real, [*calls, ("GET", "a"), ("PFCOUNT", "a")], "2")


@pytest.mark.processes
@pytest.mark.parametrize(
    "value",
    [
        *("", "text", "HYLL", "HYLX" + SPARSE_HEADER[4:] + "\x7f\xff", "HYLL\x02" + SPARSE_HEADER[5:] + "\x7f\xff"),
        *(SPARSE_HEADER + "\x7f\xffhello", SPARSE_HEADER + "\x7f\xff\x80", DENSE_HEADER + "\0" * 12287),
        *(DENSE_HEADER + "\x41" * 12288, SPARSE_HEADER[:8] + "\x07" + "\0" * 7 + "\x7f\xff"),
    ],
    ids=range(10),
)
def test_a_foreign_or_corrupt_hyperloglog_is_treated_as_in_redis(real: Real, value: str) -> None:
    reads = [("PFCOUNT", "a"), ("PFCOUNT", "a", "b"), ("PFMERGE", "b", "a"), ("EXISTS", "b")]
    compare(real, [("SET", "a", value), *reads, ("PFADD", "a", "x"), ("PFCOUNT", "a")], "2")


@pytest.mark.processes
def test_geo_search_finds_members_in_the_cell_that_starts_at_score_0(real: Real) -> None:
    search = ("GEOSEARCH", "a", "FROMLONLAT", "-120", "-40", "BYRADIUS", "4000", "km")
    compare(real, [("GEOADD", "a", "-121", "-39", "southwest"), search], "2")


@pytest.mark.processes
def test_geo_searches_over_many_members_match_redis(real: Real) -> None:
    rng = Random(1)

    def position() -> tuple[str, str]:
        return repr(rng.uniform(-180, 180)), repr(rng.uniform(-85, 85))

    calls = [("GEOADD", "a", *(word for number in range(1500) for word in (*position(), str(number))))]
    for _ in range(sized(150)):
        width, height = (repr(10 ** rng.uniform(2, 4.3)) for _ in range(2))
        shape = rng.choice([("BYRADIUS", width), ("BYBOX", width, height)])
        calls.append(("GEOSEARCH", "a", "FROMLONLAT", *position(), *shape, "km"))
    compare(real, calls, "2", is_long=True)


@pytest.mark.processes
def test_bit_commands_work_on_a_long_string_and_keep_its_ttl(real: Real) -> None:
    calls = [("SET", "a", "\0" * 3000 + "\x10" + "\xff" * 3000, "EX", "9999"), ("BITPOS", "a", "1", "3", "-1", "BIT")]
    calls += [("BITPOS", "a", "0", "3001"), ("BITCOUNT", "a"), ("SETBIT", "a", "99999", "1"), ("TTL", "a")]
    calls += [("PFADD", "b"), ("EXPIRE", "b", "9999"), ("PFADD", "b", "x"), ("PFMERGE", "b"), ("TTL", "b")]
    compare(real, calls, "2")


@pytest.mark.parametrize(
    "line", ["SETBIT a 4000 1", "SETBIT a 800008 1", "BITFIELD a SET u8 9 255 GET u8 0 INCRBY i64 700001 -5"]
)
def test_a_bit_set_in_a_large_string_is_logged_as_a_small_edit(line: str) -> None:
    keyspace = Keyspace()
    filling = BatchExecutor(keyspace, index=1, now_ms=1)
    filling.execute(call("SET", "a", "x" * 100_000))
    keyspace.apply(filling.changes)
    batch = BatchExecutor(keyspace, index=2, now_ms=1, usable=VersionEnabled(version=NEWEST))
    batch.execute(call(*line.split()))
    [(name, edit)] = batch.for_log()
    assert len(edit) < 60
    assert batch.changes == ((name, apply_edit(keyspace.content(name), edit)),)


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (("SETBIT", "new", str(8 * VALUE_BYTES_MAX), "1"), "-ERR string exceeds"),
        (("BITOP", "OR", "new", *["long"] * (bitmaps.BITOP_BYTES_MAX // LCS_BYTES_MAX)), "-ERR BITOP is too large"),
        (("LCS", "long", "long"), "-ERR Insufficient memory"),
        (("LCS", "long", "missing"), "-ERR string is too long"),
        (("SORT", "list", *("GET", "#") * (sort.SORT_LOOKUPS_MAX // 1000 + 1)), "-ERR SORT needs too many"),
    ],
    ids=lambda each: each if isinstance(each, str) else each[0],
)
def test_a_command_past_its_size_limit_is_refused_before_it_executes(words: tuple[str, ...], error: str) -> None:
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    batch.execute(call("SET", "long", "x" * (LCS_BYTES_MAX + 1)))
    batch.execute(call("RPUSH", "list", *["1"] * 1000))
    before = batch.work
    assert batch.execute(call(*words)).startswith(error)
    assert batch.work - before < len(words) + 100


def test_sort_parses_a_repeated_number_once(monkeypatch) -> None:
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    batch.execute(call("RPUSH", "ratings", *["4.5", "1.5"] * 100))
    parse = Mock(wraps=sort.scores.parse_score)
    monkeypatch.setattr(sort.scores, "parse_score", parse)
    assert batch.execute(call("SORT", "ratings", "LIMIT", "99", "2")) == "*2\r\n$3\r\n1.5\r\n$3\r\n4.5\r\n"
    assert parse.call_count == 2
