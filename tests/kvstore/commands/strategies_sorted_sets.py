"""Hypothesis strategies for sorted set commands."""

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import KEYS, PATTERNS, call, optional, word
from tests.kvstore.commands.strategies_collections import COUNTS, MEMBERS, WHOLE, on

# No -0, which has a line in the table of differences.
SCORES = st.sampled_from(
    [
        *("0", "1", "2", "-1", "1.5", "0.1", "-0.5", "+3", ".5", "5.", "1e3", "1e-5", "1e17", "123456789012345678"),
        *("inf", "-inf", "+Infinity", "0x10", "0x1p-2", "1e999", "1e-999", "0e-999", "nan", "", " 1", "1 ", "1_0", "x"),
    ]
) | st.floats(-1e9, 1e9).map(lambda score: repr(score + 0.0))
GOOD = st.sampled_from(["0", "1", "2", "-1", "1.5", "0.1", "1e17", "inf", "-inf"])
BOUNDS = st.sampled_from(
    ["-inf", "+inf", "0", "1", "2", "-1", "(1", "(0", "(-inf", "(inf", "1.5", "", "(", " 1", "( 1", "1e999", "x", "nan"]
)
NAMES = st.sampled_from(["-", "+", "[a", "(a", "[b", "(1", "[", "(", "[\xff\0", "a", "", "+a", "[x"])
PLACES = st.sampled_from(["0", "1", "2", "-1", "-2", "5", "-9", "x", "9223372036854775807", "-9223372036854775808"])
LIMIT = st.tuples(st.sampled_from(["LIMIT", "limit"]), PLACES, PLACES)
WITH_SCORES = word("WITHSCORES", "withscores")
WITH_SCORE = word("WITHSCORE", "withscore", "x") if VERSION >= (7, 2) else st.just(())
PAIRS = st.lists(st.tuples(GOOD | GOOD | SCORES, MEMBERS), min_size=1, max_size=4).map(
    lambda pairs: tuple(each for pair in pairs for each in pair)
)
OF_ADDING = st.lists(st.sampled_from(["NX", "xx", "GT", "lt", "CH", "incr"]), max_size=2).map(tuple)


def added(key: str, options: tuple[str, ...], pairs: tuple[str, ...]) -> tuple[str, ...]:
    return ("ZADD", key, *options, *pairs)


COUNTED = st.sampled_from(["1", "2", "2", "2", "0", "-1", "x", "9"])
WEIGHTS = st.tuples(st.just("weights"), GOOD | SCORES, GOOD | SCORES) | st.tuples(st.just("WEIGHTS"), GOOD)
AGGREGATE = st.tuples(st.just("AGGREGATE"), st.sampled_from(["SUM", "min", "MAX", "max", "x"]))
ONE_OR_TWO = st.tuples(KEYS).map(lambda keys: ("1", *keys)) | st.tuples(KEYS, KEYS).map(lambda keys: ("2", *keys))


def combining(name: str, *options: st.SearchStrategy[object], first: st.SearchStrategy) -> st.SearchStrategy:
    calls = st.tuples(first, ONE_OR_TWO | st.tuples(COUNTED, KEYS, KEYS)).map(
        lambda parts: (name, *parts[0], *parts[1])
    )
    return optional(calls, *options) if options else calls


NO_KEY = st.just(())
TARGET = st.tuples(KEYS)
SORTED_SETS = st.one_of(
    *[st.builds(added, KEYS, OF_ADDING | st.just(()), PAIRS)] * 4,
    call("ZINCRBY", KEYS, SCORES | GOOD, MEMBERS),
    on("ZREM", KEYS, many=MEMBERS),
    call("ZSCORE", KEYS, MEMBERS),
    on("ZMSCORE", KEYS, many=MEMBERS),
    call("ZCARD", KEYS),
    call("ZCOUNT", KEYS, BOUNDS, BOUNDS),
    optional(call("ZRANK", KEYS, MEMBERS), WITH_SCORE),
    optional(call("ZREVRANK", KEYS, MEMBERS), WITH_SCORE),
    optional(call("ZRANGE", KEYS, PLACES, PLACES), WITH_SCORES, word("REV", "rev")),
    optional(call("ZRANGE", KEYS, BOUNDS, BOUNDS, st.just("byscore")), WITH_SCORES, word("REV"), LIMIT),
    optional(call("ZRANGE", KEYS, PLACES | BOUNDS, PLACES), WITH_SCORES, word("byscore", "bylex", "x", "limit"), LIMIT),
    optional(call("ZREVRANGE", KEYS, PLACES, PLACES), WITH_SCORES),
    optional(call("ZREVRANGE", KEYS, PLACES, PLACES), word("rev", "byscore"), LIMIT),
    optional(call("ZRANGEBYSCORE", KEYS, BOUNDS, BOUNDS), WITH_SCORES, LIMIT),
    optional(call("ZREVRANGEBYSCORE", KEYS, BOUNDS, BOUNDS), WITH_SCORES, LIMIT),
    optional(call("ZRANGESTORE", KEYS, KEYS, BOUNDS, BOUNDS, st.just("BYSCORE")), LIMIT, word("rev")),
    optional(call("ZRANGESTORE", KEYS, KEYS, PLACES, PLACES), word("rev", "withscores")),
    call("ZREMRANGEBYSCORE", KEYS, BOUNDS, BOUNDS),
    call("ZREMRANGEBYRANK", KEYS, PLACES, PLACES),
    optional(call("ZPOPMIN", KEYS), st.tuples(COUNTS)),
    optional(call("ZPOPMAX", KEYS), st.tuples(COUNTS)),
    optional(
        combining("ZMPOP", first=NO_KEY).flatmap(lambda words: word("MIN", "max", "x").map(lambda end: (*words, *end))),
        st.tuples(st.just("COUNT"), COUNTS),
    ),
    call("ZSCAN", KEYS, st.sampled_from(["0", "0", "0", "7", "x"]), *WHOLE),
    call("ZSCAN", KEYS, st.just("0"), *WHOLE, st.just("match"), PATTERNS),
    call("ZRANDMEMBER", KEYS),
    call("ZRANDMEMBER", KEYS, COUNTS),
    call("ZRANDMEMBER", KEYS, COUNTS, st.sampled_from(["withscores", "WITHSCORES", "other"])),
    *(combining(name, WEIGHTS, AGGREGATE, WITH_SCORES, first=NO_KEY) for name in ("ZUNION", "ZINTER")),
    combining("ZDIFF", WITH_SCORES, word("aggregate"), first=NO_KEY),
    combining("ZINTERCARD", st.tuples(st.just("LIMIT"), COUNTS), WITH_SCORES, first=NO_KEY),
    *(combining(name, WEIGHTS, AGGREGATE, first=TARGET) for name in ("ZUNIONSTORE", "ZINTERSTORE")),
    combining("ZDIFFSTORE", WITH_SCORES, first=TARGET),
)

BY_NAME = st.one_of(
    call("ZLEXCOUNT", KEYS, NAMES, NAMES),
    optional(call("ZRANGEBYLEX", KEYS, NAMES, NAMES), LIMIT, WITH_SCORES),
    optional(call("ZREVRANGEBYLEX", KEYS, NAMES, NAMES), LIMIT),
    optional(call("ZRANGE", KEYS, NAMES, NAMES, st.just("BYLEX")), LIMIT, word("rev", "withscores")),
    optional(call("ZRANGESTORE", KEYS, KEYS, NAMES, NAMES, st.just("BYLEX")), LIMIT, word("rev")),
    call("ZREMRANGEBYLEX", KEYS, NAMES, NAMES),
)


def by_name(members: list[str], words: tuple[str, ...], score: str) -> list[tuple[str, ...]]:
    key = words[2 if words[0].upper() == "ZRANGESTORE" else 1]
    return [("DEL", key), ("ZADD", key, *(each for member in members for each in (score, member))), words]


ALL_OF_ONE_SCORE = st.builds(by_name, st.lists(MEMBERS, min_size=1, max_size=6), BY_NAME, GOOD)
"""Lexicographic ranges are unspecified unless all scores are equal."""
