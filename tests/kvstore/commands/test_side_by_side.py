"""Replies equal those of Redis byte for byte, in RESP2 and in RESP3."""

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.kvstore.commands.comparing import COMMANDS_IN_ALL, compare
from tests.kvstore.commands.reference import Ours, Real, needs_redis, request
from tests.kvstore.commands.strategies import ANYHOW, DATA, ENDS, TOGETHER
from tests.kvstore.commands.strategies_all import ALL
from tests.kvstore.commands.strategies_collections import COLLECTIONS, ONE_TAKEN
from tests.kvstore.commands.strategies_lists import LISTS
from tests.kvstore.commands.strategies_server import SERVER_OPTIONS
from tests.kvstore.commands.strategies_sorted_sets import ALL_OF_ONE_SCORE, SORTED_SETS
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

pytestmark = pytest.mark.processes

LENGTH = 50
PARTS = st.one_of(COLLECTIONS, COLLECTIONS, COLLECTIONS, DATA, ENDS).map(lambda words: [words]) | ONE_TAKEN
"""Commands on hashes and sets, and occasionally another command on the same keys."""
SORTED = st.one_of(*[SORTED_SETS] * 6, COLLECTIONS, ENDS).map(lambda words: [words]) | ALL_OF_ONE_SCORE
"""The same for sorted sets."""
LISTED = st.one_of(*[LISTS] * 6, COLLECTIONS, ENDS).map(lambda words: [words])
"""The same for lists."""


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(150), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(DATA, min_size=1, max_size=25), together=st.integers(1, 25))
def test_data_commands_reply_as_in_redis(
    real: Real, protocol: str, calls: list[tuple[str, ...]], together: int
) -> None:
    compare(real, calls, protocol, together)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(250), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(ENDS, min_size=1, max_size=25), together=st.integers(1, 25))
def test_string_and_expiry_commands_reply_as_in_redis(
    real: Real, protocol: str, calls: list[tuple[str, ...]], together: int
) -> None:
    compare(real, calls, protocol, together)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(250), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(parts=st.lists(PARTS, min_size=1, max_size=25), together=st.integers(1, 25))
def test_hash_and_set_commands_reply_as_in_redis(
    real: Real, protocol: str, parts: list[list[tuple[str, ...]]], together: int
) -> None:
    compare(real, [words for part in parts for words in part], protocol, together)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(250), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(parts=st.lists(SORTED, min_size=1, max_size=25), together=st.integers(1, 25))
def test_sorted_set_commands_reply_as_in_redis(
    real: Real, protocol: str, parts: list[list[tuple[str, ...]]], together: int
) -> None:
    compare(real, [words for part in parts for words in part], protocol, together)


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(250), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(parts=st.lists(LISTED, min_size=1, max_size=25), together=st.integers(1, 25))
def test_list_commands_reply_as_in_redis(
    real: Real, protocol: str, parts: list[list[tuple[str, ...]]], together: int
) -> None:
    compare(real, [words for part in parts for words in part], protocol, together)


@settings(max_examples=sized(300), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(TOGETHER, min_size=1, max_size=25), together=st.integers(1, 25))
def test_transactions_reply_as_in_redis(real: Real, calls: list[tuple[str, ...]], together: int) -> None:
    compare(real, calls, "2", together)


@settings(max_examples=sized(300), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=SERVER_OPTIONS, protocol=st.sampled_from("23"))
def test_server_commands_take_the_options_of_redis(real: Real, calls: list[tuple[str, ...]], protocol: str) -> None:
    compare(real, calls, protocol)


@settings(max_examples=sized(300), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(ANYHOW, min_size=1, max_size=10))
def test_invalid_commands_get_the_same_errors_as_in_redis(real: Real, calls: list[tuple[str, ...]]) -> None:
    compare(real, calls, "2")


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(
    max_examples=max(COMMANDS_IN_ALL // 2 // LENGTH, 1),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow, HealthCheck.data_too_large],
)
@given(parts=st.lists(ALL, min_size=LENGTH, max_size=2 * LENGTH), together=st.integers(1, LENGTH))
def test_mixed_commands_of_all_groups_reply_as_in_redis(
    real: Real, protocol: str, parts: list[list[tuple[str, ...]]], together: int
) -> None:
    compare(real, [words for part in parts for words in part], protocol, together)


@pytest.mark.parametrize("text", ["1", "-1", "01", "x" * 44, "x" * 45, "9223372036854775807", "9223372036854775808"])
def test_object_encoding_of_a_string_matches_redis(real: Real, text: str) -> None:
    data = request("SET", "a", text) + request("OBJECT", "ENCODING", "a")
    assert Ours().ask(data) == real.ask(data)


@pytest.mark.parametrize("score", ["1e16", "1e17", "-123456789012345678", "1e19", "-inf"])
def test_zscan_returns_large_scores_as_the_same_numbers_as_redis(real: Real, score: str) -> None:
    compare(real, [("ZADD", "a", score, "a"), ("ZSCAN", "a", "0"), ("ZSCORE", "a", "a")], "2")


@needs_redis(7, 2)
def test_doubles_are_formatted_as_in_redis(real: Real) -> None:
    script = "redis.call('set', 'b', tonumber(ARGV[1])) return {redis.call('get', 'b'), {double = tonumber(ARGV[1])}}"
    for score in (f"{digits}e{power}" for digits in ("1", "-25", "123456789") for power in range(-18, 21)):
        data = request("ZADD", "a", score, "a") + request("ZSCORE", "a", "a") + request("EVAL", script, "0", score)
        real.reset()
        assert Ours().ask(data) == real.ask(data)


NUMBERED = tuple(str(number) for number in range(1026))


@pytest.mark.parametrize(
    "words",
    [
        ("HSET", "a", "f", "x" * 64),
        ("HSET", "a", "f", "x" * 65),
        ("HSET", "a", "x" * 65, ""),
        ("HSET", "a", *NUMBERED[:1024]),
        ("HSET", "a", *NUMBERED[:1026]),
        ("SADD", "a", "1", "-2"),
        *(
            pytest.param(words, marks=needs_redis(7, 2))
            for words in (
                *(("SADD", "a", "1", "01"), ("SADD", "a", "x", *NUMBERED[:127]), ("SADD", "a", "x", *NUMBERED[:128])),
                *(("SADD", "a", "x" * 65), ("RPUSH", "a", "x" * 8185), ("RPUSH", "a", "x" * 8186)),
            )
        ),
        ("SADD", "a", *NUMBERED[:512]),
        ("SADD", "a", *NUMBERED[:513]),
    ],
    ids=lambda words: f"{words[0]} {len(words)} {max(map(len, words))}",
)
def test_object_encoding_of_a_hash_or_set_matches_redis(real: Real, words: tuple[str, ...]) -> None:
    real.reset()
    data = request(*words) + request("OBJECT", "ENCODING", "a") + request("TYPE", "a")
    assert Ours().ask(data) == real.ask(data)


@pytest.mark.parametrize("protocol", ["2", "3"])
def test_scanning_a_large_hash_or_set_returns_the_same_members_as_redis(real: Real, protocol: str) -> None:
    """The scan takes one step, because a cursor is valid only on the server that returned it."""
    scans = [("HSCAN", "h", "0", "COUNT", "1000"), ("SSCAN", "s", "0", "COUNT", "1000", "MATCH", "*1")]
    looks = [("HGETALL", "h"), ("SMEMBERS", "s"), ("SRANDMEMBER", "s", "550"), ("HRANDFIELD", "h", "-700")]
    compare(real, [("HSET", "h", *NUMBERED[:600]), ("SADD", "s", *NUMBERED[:600]), *scans, *looks], protocol)


@settings(max_examples=sized(150), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(
    numbers=st.lists(
        st.decimals(-(10**9), 10**9, places=6).map(str)
        | st.floats(allow_nan=False, allow_infinity=False).map(repr)
        | st.from_regex(r"[+-]?[0-9]{0,3}\.?[0-9]{1,22}(e-?[0-9]{1,3})?", fullmatch=True, alphabet="+-.0123456789e"),
        min_size=2,
        max_size=12,
    )
)
def test_incrbyfloat_matches_redis_to_the_last_digit(real: Real, numbers: list[str]) -> None:
    compare(real, [("SET", "sum", numbers[0]), *(("INCRBYFLOAT", "sum", number) for number in numbers[1:])], "2")


@settings(max_examples=sized(150), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(
    keys=st.lists(st.text("ab[]^-?*\\", min_size=1, max_size=6), min_size=1, max_size=12),
    patterns=st.lists(st.text("ab[]^-?*\\", max_size=9), min_size=1, max_size=12),
)
def test_glob_patterns_match_the_same_keys_as_in_redis(real: Real, keys: list[str], patterns: list[str]) -> None:
    compare(
        real, [("MSET", *(word for key in keys for word in (key, ""))), *(("KEYS", each) for each in patterns)], "2"
    )


@pytest.mark.parametrize(
    "change", [("DEL", "a"), ("FLUSHDB",), ("RENAME", "a", "b"), ("SET", "a", "1"), ("EXPIRE", "a", "9")]
)
@pytest.mark.parametrize("together", [1, 25])
def test_exec_after_a_change_to_an_existing_watched_key_replies_as_in_redis(
    real: Real, change: tuple[str, ...], together: int
) -> None:
    compare(real, [("SET", "a", "1"), ("WATCH", "a"), change, ("MULTI",), ("PING",), ("EXEC",)], "3", together)
