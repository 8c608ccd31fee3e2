"""Strategies for the commands that compute on a string or a collection: bitmaps, HyperLogLog, geo, SORT and LCS.

Each strategy yields a list of commands, since most need data that earlier commands have written.
"""

from functools import cache

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import KEYS, TEXTS, call, optional, several, word
from tests.kvstore.commands.strategies_collections import on

Words = tuple[str, ...]


def one_of(*choices: str) -> st.SearchStrategy[str]:
    return st.sampled_from(choices)


def mostly(valid: st.SearchStrategy, *invalid: object) -> st.SearchStrategy:
    """A valid argument, or one time in twelve an invalid one."""
    return st.sampled_from([*[valid] * 11, st.sampled_from(invalid)]).flatmap(lambda chosen: chosen)


def joined(*parts: st.SearchStrategy[Words]) -> st.SearchStrategy[Words]:
    return st.tuples(*parts).map(lambda drawn: tuple(each for part in drawn for each in part))


def after(setup: st.SearchStrategy[list[Words]], commands: st.SearchStrategy[Words]) -> st.SearchStrategy[list[Words]]:
    return st.builds(list.__add__, setup, st.lists(commands, min_size=1, max_size=8))


def numbers(least: int, greatest: int) -> st.SearchStrategy[str]:
    return st.integers(least, greatest).map(str)


NOTHING = st.just(())
BYTES = st.text("\0\0\xff\xff\x01\x80aU", max_size=10)
INDEXES = mostly(numbers(-12, 12) | numbers(-90, 90), "x", "9223372036854775807")
UNIT = mostly(word("BIT", "byte"), ("x",), ("BIT", "BIT"))
BIT = mostly(one_of("0", "1"), "2", "-1", "x")
OFFSETS = mostly(numbers(0, 100), "-1", "x", "#1", "4294967296")
TYPES = mostly(
    one_of("u1", "i1", "u4", "i5", "u8", "i8", "i16", "u31", "u63", "i63", "i64"), "u64", "i65", "i0", "I8", "x", ""
)
FIELD = st.tuples(TYPES, mostly(numbers(0, 70) | one_of("#0", "#1", "#3"), "-1", "#-1", "#", "x", "4294967296"))
OPERANDS = mostly(numbers(-300, 300) | numbers(-(2**62), 2**62) | st.just(str(2**63 - 1)), "x")
FIELD_GET = joined(word("GET", "get"), FIELD)
FIELD_WRITE = joined(word("SET", "incrby"), FIELD, st.tuples(OPERANDS))
OVERFLOW = st.tuples(st.just("OVERFLOW"), mostly(one_of("WRAP", "sat", "FAIL"), "x"))
BITMAP_WRITES = st.one_of(
    call("SETBIT", KEYS, OFFSETS, BIT),
    on("BITOP", mostly(one_of("AND", "or", "XOR", "not"), "x"), KEYS, many=KEYS),
    call("BITOP", st.just("NOT"), KEYS, KEYS),
    optional(call("BITFIELD", KEYS), FIELD_GET, FIELD_WRITE),
)
BITMAPS = after(
    st.lists(call("SET", KEYS, BYTES), min_size=2, max_size=4),
    st.one_of(
        BITMAP_WRITES,
        call("GET", KEYS),
        call("GETBIT", KEYS, OFFSETS | st.just("4294967295")),
        joined(call("BITCOUNT", KEYS), mostly(NOTHING, ("0",))),
        joined(call("BITCOUNT", KEYS, INDEXES, INDEXES), UNIT | NOTHING),
        joined(call("BITPOS", KEYS, BIT), st.tuples(INDEXES) | NOTHING),
        joined(call("BITPOS", KEYS, BIT, INDEXES, INDEXES), UNIT | NOTHING),
        optional(joined(call("BITFIELD", KEYS), OVERFLOW, FIELD_WRITE), FIELD_GET, FIELD_WRITE, OVERFLOW),
        optional(call("BITFIELD_RO", KEYS), FIELD_GET, mostly(FIELD_GET | OVERFLOW, ("SET", "u8", "0", "1"), ("GET",))),
    ),
)

ELEMENTS = st.builds(
    lambda start, count: tuple(f"element {number}" for number in range(start, start + count)),
    st.integers(0, 5000),
    st.sampled_from([0, 1, 3, 40, 40, 900, 1800]),
)
PFADD = joined(call("PFADD", KEYS), ELEMENTS | st.tuples(TEXTS))
HYPERLOGLOG_WRITES = PFADD | several("PFMERGE", KEYS)
HYPERLOGLOGS = after(
    st.lists(call("DEL", KEYS, KEYS, KEYS), min_size=1, max_size=2),
    st.one_of(HYPERLOGLOG_WRITES, PFADD, several("PFCOUNT", KEYS), call("STRLEN", KEYS)),
)

PLACES = one_of("p0", "p1", "p2", "p3", "p4", "p5", "store", "missing")
LONGITUDES = mostly(st.floats(-180, 180).map(lambda degrees: repr(degrees + 0.0)), "181", "x", "inf")
LATITUDES = mostly(st.floats(-85.05112878, 85.05112878).map(lambda degrees: repr(degrees + 0.0)), "-85.06", "nan")
LENGTH_UNIT = mostly(one_of("km", "KM", "M", "mi", "FT"), "x")
LENGTHS = mostly(one_of("0", "0.5", "30", "200", "1500", "9000", "50000", "1e9") | numbers(1, 500), "-1", "x", "inf")
ORDER = st.one_of(
    word("ASC", "desc"),
    joined(st.tuples(st.just("COUNT"), mostly(numbers(1, 4), "0", "x")), NOTHING | word("ANY")),
    mostly(NOTHING, ("any",), ("count",), ("x",)),
)
DETAILS = word("WITHCOORD", "withdist", "WITHHASH")
GEO_KEYS = mostly(st.just("a"), "b", "c")
RESULT_KEYS = one_of("b", "c")
NEARBY = "<nearby>"
"""A placeholder for a longitude and a latitude near the other places."""
POSITION = mostly(st.just((NEARBY,)), ("181", "0"), ("0", "x"))
RADIUS = st.tuples(LENGTHS, LENGTH_UNIT)
CENTER = st.tuples(st.just("FROMMEMBER"), PLACES) | joined(word("fromlonlat"), POSITION)
SHAPE = joined(word("BYRADIUS"), RADIUS) | joined(word("bybox"), st.tuples(LENGTHS), RADIUS)
AREA = mostly(
    joined(CENTER, SHAPE) | joined(SHAPE, CENTER),
    ("FROMMEMBER", "p0", "FROMLONLAT", "0", "0"),
    ("BYRADIUS", "1", "m", "BYBOX", "1", "1", "m"),
    ("FROMLONLAT", "0", "0", "ASC", "ASC"),
    ("BYBOX", "1", "1", "m", "ASC"),
)
STORE = st.tuples(one_of("STORE", "storedist"), RESULT_KEYS)
GEO_COMMANDS = st.one_of(
    joined(optional(call("GEOADD", GEO_KEYS), word("NX", "xx", "CH")), POSITION, st.tuples(PLACES)),
    on("GEOPOS", GEO_KEYS, many=PLACES),
    on("GEOHASH", GEO_KEYS, many=PLACES),
    optional(call("GEODIST", GEO_KEYS, PLACES, PLACES), st.tuples(LENGTH_UNIT)),
    optional(joined(call("GEOSEARCH", GEO_KEYS), AREA), ORDER, DETAILS),
    optional(joined(call("GEOSEARCHSTORE", RESULT_KEYS, GEO_KEYS), AREA), ORDER, word("STOREDIST", "withdist")),
    optional(joined(call("GEORADIUS", GEO_KEYS), POSITION, RADIUS), ORDER, DETAILS, STORE),
    optional(joined(call("GEORADIUS_RO", GEO_KEYS), POSITION, RADIUS), ORDER, mostly(DETAILS, ("STORE", "b"))),
    optional(joined(call("GEORADIUSBYMEMBER", GEO_KEYS, PLACES), RADIUS), ORDER, DETAILS, STORE),
    optional(joined(call("GEORADIUSBYMEMBER_RO", GEO_KEYS, PLACES), RADIUS), ORDER, DETAILS),
)


@st.composite
def geo(draw: st.DrawFn) -> list[Words]:
    """Places around one position, and commands on them. Redis does not define the order of equal distances."""
    rng = draw(st.randoms(use_true_random=True))
    longitude = draw(st.sampled_from([13.4, -70.0, 0.0, 179.9, -179.9]))
    latitude = draw(st.sampled_from([52.5, -33.0, 0.0, 70.0, -83.0]))
    spread = draw(st.sampled_from([0.01, 1.0, 40.0]))

    def nearby() -> Words:
        east, north = (degrees + rng.uniform(-spread, spread) for degrees in (longitude, latitude))
        return repr((east + 180) % 360 - 180), repr(north if abs(north) < 85 else rng.uniform(-85, 85))

    added = ("GEOADD", "a", *(each for number in range(6) for each in (*nearby(), f"p{number}")))
    calls = [("DEL", "a", "b", "c"), added]
    for words in draw(st.lists(GEO_COMMANDS, min_size=1, max_size=8)):
        calls.append(tuple(part for each in words for part in (nearby() if each == NEARBY else (each,))))
        if "STORE" in " ".join(words).upper():
            # Redis 7.0 rounds distances differently in the last bits.
            shown = ("WITHSCORES",) if VERSION >= (7, 2) else ()
            calls += [("ZRANGE", "b", "0", "-1", *shown), ("ZRANGE", "c", "0", "-1", *shown), ("DEL", "b", "c")]
    return calls


ANY_POSITION = st.builds(
    lambda longitude, latitude: [
        ("GEOADD", "g", longitude, latitude, "p"),
        ("GEOPOS", "g", "p"),
        ("GEOHASH", "g", "p"),
    ],
    LONGITUDES,
    LATITUDES,
)
GEO = st.one_of(geo(), geo().map(list), ANY_POSITION)

SORTABLE = mostly(one_of("1", "2", "3", "10", "-1.5", "1e1", " 2", "", "inf", "0x2"), "a", "1 ", "nan")
SORT_PATTERNS = one_of("#", "w_*", "h_*->f", "h_*->none", "h_*->", "h_*", "w_*->f", "constant", "*")
SORT_OPTIONS = (
    word("ASC", "desc"),
    st.tuples(st.just("LIMIT"), mostly(numbers(-1, 3), "x"), numbers(-1, 4)),
    st.tuples(st.just("GET"), SORT_PATTERNS),
    mostly(NOTHING, ("limit", "1"), ("x",)),
)


@cache
def sort_commands(*, is_set: bool) -> st.SearchStrategy[Words]:
    by = st.one_of(
        NOTHING,
        word("ALPHA"),
        st.tuples(st.just("BY"), one_of("w_*", "h_*->f"), one_of("ALPHA", "asc")),
        st.tuples(st.just("by"), one_of("none_*", "h_*") if is_set else one_of("nosort", "none_*")),
    )
    key = mostly(st.just("a"), "missing", "c")
    stored = st.tuples(st.just("STORE"), st.just("b"))
    return optional(joined(call("SORT", key), by, NOTHING | stored), *SORT_OPTIONS) | optional(
        joined(call("SORT_RO", key), by, mostly(NOTHING, ("STORE", "b"))), *SORT_OPTIONS
    )


@st.composite
def sorts(draw: st.DrawFn) -> list[Words]:
    """A collection with weights, and SORT on it. Redis leaves two orders undefined, which do not occur here: that of
    equal weights with ALPHA, and that of an unsorted set.
    """
    elements = draw(st.lists(SORTABLE, min_size=1, max_size=6))
    fill = draw(one_of("RPUSH", "SADD", "ZADD"))
    members = [each for at, name in enumerate(elements) for each in (str(at % 3), name)] if fill == "ZADD" else elements
    calls = [("FLUSHDB",), (fill, "a", *members), ("SET", "c", "text")]
    for name, weight in zip(sorted(set(elements))[1:], draw(st.permutations("12345")), strict=False):
        calls += [("SET", f"w_{name}", weight), ("HSET", f"h_{name}", "f", f"-{weight}")]
    for words in draw(st.lists(sort_commands(is_set=fill == "SADD"), min_size=1, max_size=8)):
        calls += [words, ("LRANGE", "b", "0", "-1")] if "STORE" in words else [words]
    return calls


LCS = after(
    st.lists(call("SET", KEYS, st.text("abc\xff", max_size=40)), min_size=3, max_size=5),
    optional(
        call("LCS", KEYS, KEYS),
        word("IDX", "idx", "LEN", "withmatchlen"),
        mostly(st.tuples(st.just("MINMATCHLEN"), numbers(-1, 4)), ("minmatchlen",), ("MINMATCHLEN", "x")),
    ),
)

GROUPS = {"bitmaps": BITMAPS, "hyperloglog": HYPERLOGLOGS, "geo": GEO, "sort": sorts(), "lcs": LCS}
DERIVED = st.one_of(BITMAPS, GEO, LCS)
"""The groups that may be mixed with any other command.

GET of a HyperLogLog would show the count that Redis caches. Redis' SORT fails if an earlier command of the pipeline had
a number out of range, because it does not reset `errno`.
"""
