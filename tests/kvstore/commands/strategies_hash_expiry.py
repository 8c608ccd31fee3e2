"""Generated commands for the TTLs of hash fields.

Redis 8 words some syntax errors of HEXPIRE differently. Ours are those of 7.4, so only 7.4 gets such commands.
"""

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import call, word

KEYS = st.sampled_from(["a", "a", "a", "b"])
FIELDS = st.sampled_from(["a", "b", "1", "", "\xff\0/"])
VALUES = st.sampled_from(["1", "v", ""])
NOTHING = st.just(())
_BAD = ["-1", "x", "70368744177664", "9223372036854775807"]
AMOUNTS = {
    "EX": st.sampled_from(["100000", "100000", "0", *_BAD]),
    "PX": st.sampled_from(["200000000", "200000000", "0", *_BAD]),
    "EXAT": st.sampled_from(["4102444800", "4102444801", "70368744177", "1", "70368744178", *_BAD]),
    "PXAT": st.sampled_from(["4102444800000", "4102444800001", "70368744177663", "1", *_BAD]),
}


def joined(*parts: st.SearchStrategy[tuple[str, ...]]) -> st.SearchStrategy[tuple[str, ...]]:
    return st.tuples(*parts).map(lambda found: tuple(each for part in found for each in part))


def counted(*item: st.SearchStrategy[str]) -> st.SearchStrategy[tuple[str, ...]]:
    """`FIELDS numfields` and that many items."""
    items = st.lists(st.tuples(*item), min_size=1, max_size=3)
    return items.map(lambda found: ("FIELDS", str(len(found)), *(each for part in found for each in part)))


GOOD = counted(FIELDS)
MALFORMED = joined(word("fields", "fields", "other"), word("0", "1", "2", "-1", "x"), st.lists(FIELDS, max_size=3))
ANY = st.one_of(GOOD, GOOD.map(tuple), GOOD.map(tuple), MALFORMED)
CONDITION = word("NX", "xx", "GT", "lt")
EXPIRY = st.one_of(*(st.tuples(st.just(unit), amount) for unit, amount in AMOUNTS.items()))


def _setter(name: str, unit: str, conditions: st.SearchStrategy[tuple[str, ...]]) -> st.SearchStrategy:
    return joined(call(name, KEYS, AMOUNTS[unit]), NOTHING | conditions, GOOD if VERSION >= (8,) else ANY)


def _options(*options: st.SearchStrategy[tuple[str, ...]]) -> st.SearchStrategy[tuple[str, ...]]:
    return st.lists(st.one_of(*options), max_size=2).map(lambda found: tuple(each for part in found for each in part))


SINCE_7_4 = st.one_of(
    # With GT or LT, the result for two equal relative times would depend on the clock.
    _setter("HEXPIRE", "EX", word("NX", "xx")),
    _setter("HPEXPIRE", "PX", word("NX", "xx")),
    _setter("HEXPIREAT", "EXAT", CONDITION),
    _setter("HPEXPIREAT", "PXAT", CONDITION),
    *(joined(call(name, KEYS), ANY) for name in ("HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME", "HPERSIST")),
)
SINCE_8 = st.one_of(
    joined(call("HGETDEL", KEYS), ANY),
    joined(call("HGETEX", KEYS), _options(EXPIRY, word("PERSIST", "keepttl")), ANY, _options(word("persist", "EX"))),
    joined(call("HGETEX", KEYS), EXPIRY | word("PERSIST"), GOOD),
    joined(call("HSETEX", KEYS), _options(EXPIRY, word("FNX", "fxx", "KEEPTTL")), counted(FIELDS, VALUES)),
    joined(call("HSETEX", KEYS), _options(EXPIRY, word("FNX", "persist")), MALFORMED, NOTHING | GOOD),
)
FIELD_TTLS = SINCE_7_4 | SINCE_8 if VERSION >= (8,) else SINCE_7_4
FILLING = st.one_of(
    call("HSET", KEYS, FIELDS, VALUES, FIELDS, VALUES, FIELDS, VALUES),
    call("HINCRBY", KEYS, FIELDS, st.just("1")),
    call("HINCRBYFLOAT", KEYS, FIELDS, st.just("1")),
    call("HSETNX", KEYS, FIELDS, VALUES),
    call("HDEL", KEYS, FIELDS),
)
AROUND = st.one_of(
    call("HGETALL", KEYS),
    call("RENAME", KEYS, KEYS),
    call("COPY", KEYS, KEYS, st.just("REPLACE")),
    call("MOVE", KEYS, st.sampled_from("01")),
    call("SELECT", st.sampled_from("01")),
    st.sampled_from([("SWAPDB", "0", "1"), ("SET", "b", "text"), ("EXISTS", "a", "b")]),
)
"""Commands that carry TTLs along, or show the result."""
