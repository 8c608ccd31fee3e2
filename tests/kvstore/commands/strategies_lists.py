"""Hypothesis strategies for list commands."""

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import KEYS, call, optional
from tests.kvstore.commands.strategies_collections import COUNTS, on

WORDS = st.sampled_from(["a", "b", "c", "", "\xff\0", "12", "x" * 50])
PLACES = st.sampled_from(["0", "1", "2", "-1", "-2", "5", "-9", "x", "9223372036854775807", "-9223372036854775808"])
SIDES = st.sampled_from(["LEFT", "right", "RIGHT", "left", "LEFT", "right", "x"])
COUNTED = st.tuples(KEYS).map(lambda keys: ("1", *keys)) | st.tuples(KEYS, KEYS).map(lambda keys: ("2", *keys))
LPOS_COUNTS = COUNTS.filter(lambda count: VERSION >= (7, 2) or count != str(-(2**63)))
"""Redis 7.0 accepts the lowest integer as a rank."""
OF_LPOS = tuple(st.tuples(st.sampled_from([name, name.lower()]), LPOS_COUNTS) for name in ("RANK", "COUNT", "MAXLEN"))

LISTS = st.one_of(
    *(on(name, KEYS, many=WORDS) for name in ("LPUSH", "RPUSH", "LPUSH", "RPUSH", "RPUSH", "LPUSHX", "RPUSHX")),
    optional(call("LPOP", KEYS), st.tuples(COUNTS)),
    optional(call("RPOP", KEYS), st.tuples(COUNTS)),
    *[call("LRANGE", KEYS, st.just("0"), st.just("-1"))] * 3,
    call("LRANGE", KEYS, PLACES, PLACES),
    call("LTRIM", KEYS, PLACES, PLACES),
    call("LINDEX", KEYS, PLACES),
    call("LSET", KEYS, PLACES, WORDS),
    call("LLEN", KEYS),
    call("LREM", KEYS, PLACES, WORDS),
    *[call("LINSERT", KEYS, st.sampled_from(["BEFORE", "after", "x"]), WORDS, WORDS)] * 3,
    optional(call("LPOS", KEYS, WORDS), *OF_LPOS, st.just(("other",))),
    call("LMOVE", KEYS, KEYS, SIDES, SIDES),
    call("RPOPLPUSH", KEYS, KEYS),
    optional(
        st.tuples(COUNTED | st.tuples(COUNTS, KEYS), SIDES).map(lambda parts: ("LMPOP", *parts[0], parts[1])),
        st.tuples(st.just("COUNT"), COUNTS),
    ),
)
