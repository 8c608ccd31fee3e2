"""Hypothesis strategies for hash and set commands, limited to those whose replies are deterministic."""

from hypothesis import strategies as st

from tests.kvstore.commands.strategies import FLOATS, KEYS, NUMBERS, PATTERNS, TEXTS, call, optional, several, word

MEMBERS = st.sampled_from(["a", "b", "c", "1", "2", "-7", "", "\xff\0", "a/b", "x" * 65])
"""Fields and members for which Redis uses different encodings."""
COUNTS = st.sampled_from(["0", "1", "2", "-1", "-3", "1000", "x", "-9223372036854775808", "9223372036854775807"])
WHOLE = st.just("COUNT"), st.just("1000")


def on(name: str, *arguments: st.SearchStrategy[str], many: st.SearchStrategy[str]) -> st.SearchStrategy:
    """A call whose last argument comes several times."""
    calls = st.tuples(call(name, *arguments), st.lists(many, min_size=1, max_size=4))
    return calls.map(lambda parts: (*parts[0], *parts[1]))


def taken_apart(parts: tuple[str, str]) -> list[tuple[str, ...]]:
    key, member = parts
    return [("DEL", key), ("SADD", key, member), ("SPOP", key), ("EXISTS", key)]


PAIRS = st.lists(st.tuples(MEMBERS, TEXTS), min_size=1, max_size=3)

HASHES = st.one_of(
    st.tuples(call("HSET", KEYS), PAIRS).map(lambda parts: (*parts[0], *(each for pair in parts[1] for each in pair))),
    call("HSET", KEYS, MEMBERS, TEXTS),
    call("HSET", KEYS, MEMBERS, TEXTS, MEMBERS),
    call("HMSET", KEYS, MEMBERS, TEXTS),
    call("HSETNX", KEYS, MEMBERS, TEXTS),
    call("HGET", KEYS, MEMBERS),
    on("HMGET", KEYS, many=MEMBERS),
    call("HGETALL", KEYS),
    on("HDEL", KEYS, many=MEMBERS),
    call("HEXISTS", KEYS, MEMBERS),
    call("HKEYS", KEYS),
    call("HVALS", KEYS),
    call("HLEN", KEYS),
    call("HSTRLEN", KEYS, MEMBERS),
    call("HINCRBY", KEYS, MEMBERS, NUMBERS | TEXTS),
    call("HINCRBYFLOAT", KEYS, MEMBERS, FLOATS | TEXTS),
    call("HSCAN", KEYS, st.sampled_from(["0", "0", "0", "7", "x"]), *WHOLE),
    call("HSCAN", KEYS, st.just("0"), *WHOLE, st.just("match"), PATTERNS),
    optional(call("HSCAN", KEYS, st.just("0"), *WHOLE), word("other"), st.just(("type", "hash")), word("COUNT")),
    call("HRANDFIELD", KEYS),
    call("HRANDFIELD", KEYS, COUNTS),
    call("HRANDFIELD", KEYS, COUNTS, st.sampled_from(["withvalues", "WITHVALUES", "other"])),
)

SETS = st.one_of(
    on("SADD", KEYS, many=MEMBERS),
    on("SADD", KEYS, many=MEMBERS),
    on("SREM", KEYS, many=MEMBERS),
    call("SISMEMBER", KEYS, MEMBERS),
    on("SMISMEMBER", KEYS, many=MEMBERS),
    call("SMEMBERS", KEYS),
    call("SCARD", KEYS),
    call("SPOP", KEYS, st.sampled_from(["0", "1000", "-1", "x"])),
    call("SPOP", KEYS, st.just("1000"), st.just("1")),
    call("SRANDMEMBER", KEYS),
    call("SRANDMEMBER", KEYS, COUNTS),
    call("SMOVE", KEYS, KEYS, MEMBERS),
    call("SSCAN", KEYS, st.sampled_from(["0", "0", "0", "7", "x"]), *WHOLE),
    call("SSCAN", KEYS, st.just("0"), *WHOLE, st.just("match"), PATTERNS),
    *(several(name, KEYS) for name in ("SINTER", "SUNION", "SDIFF")),
    *(on(name, KEYS, many=KEYS) for name in ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")),
    optional(
        on("SINTERCARD", st.sampled_from(["1", "2", "2", "0", "-1", "x", "9"]), many=KEYS),
        st.tuples(st.just("LIMIT"), st.sampled_from(["0", "1", "2", "-1", "x"])),
        word("limit"),
    ),
)

COLLECTIONS = st.one_of(HASHES, SETS)
ONE_TAKEN = st.tuples(KEYS, MEMBERS).map(taken_apart)
"""SPOP of the only member, which is deterministic."""
