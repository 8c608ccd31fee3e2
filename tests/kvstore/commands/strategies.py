"""Hypothesis strategies for commands, over few keys, values and options so that they collide often."""

from hypothesis import strategies as st

from kvstore.commands.admin.redis_names import REDIS_COMMANDS
from kvstore.commands.table import COMMANDS

KEYS = st.sampled_from(["a", "b", "c", "\xff\0", "k 1"])
TEXTS = st.sampled_from(
    [
        *("", "0", "1", "-1", "41", "9223372036854775807", "-9223372036854775808", "9223372036854775808"),
        *("01", "+1", " 1", "1 ", "1_0", "-0", "\xb2", "\xa01", "hello", "a\r\nb", "x" * 50),
    ]
)
NUMBERS = st.sampled_from(["0", "1", "-1", "5", "-3", "100", "x", "9223372036854775807"])
FLOATS = st.sampled_from(
    ["0.1", "-0.2", "1e17", "3.0e-2", "1e-17", "10.5", "x", "nan", "-inf", ".5", "5.", "1e5000", "1e-5000"]
)
FAR = st.sampled_from(["4102444800", "4102444805", "4102444800000", "1", "0", "-5", "x", "9223372036854775807"])
"""Expiry times in Unix seconds or milliseconds: in the year 2100 or later, or long past."""
NOT_SO_FAR = st.sampled_from(["100000", "0", "-1", "x", "9223372036854775807", "9223372036854775"])
DATABASES = st.sampled_from(["0", "1", "0", "1", "16", "-1", "x", "2147483648"])
PATTERNS = st.sampled_from(["*", "a*", "?", "[ab]", "[^a]", "[b-a]*", "\\*", "k*1", "*\0*", "[", "[a", "\xff*", ""])


def call(name: str, *arguments: st.SearchStrategy[str]) -> st.SearchStrategy[tuple[str, ...]]:
    return st.tuples(st.sampled_from([name, name.lower(), name.capitalize()]), *arguments)


def several(name: str, *arguments: st.SearchStrategy[str]) -> st.SearchStrategy[tuple[str, ...]]:
    lists = st.lists(st.tuples(*arguments), min_size=1, max_size=3)
    return lists.map(lambda parts: (name, *(word for part in parts for word in part)))


def optional(strategy: st.SearchStrategy[tuple[str, ...]], *options: st.SearchStrategy[object]) -> st.SearchStrategy:
    """A call, and any of its options in any order; each is a word or several."""
    words = st.lists(st.one_of(*options), max_size=3)
    return st.tuples(strategy, words).map(lambda parts: (*parts[0], *(word for option in parts[1] for word in option)))


def word(*choices: str) -> st.SearchStrategy[tuple[str, ...]]:
    return st.tuples(st.sampled_from(choices))


LATER = st.one_of(
    st.tuples(st.sampled_from(["EXAT", "pxat"]), FAR), st.tuples(st.sampled_from(["ex", "PX"]), NOT_SO_FAR)
)

ENDS = st.one_of(
    optional(call("SET", KEYS, TEXTS), LATER, word("NX", "xx", "GET", "keepttl", "other")),
    call("SETNX", KEYS, TEXTS),
    call("SETEX", KEYS, NOT_SO_FAR, TEXTS),
    call("PSETEX", KEYS, NOT_SO_FAR, TEXTS),
    call("GETSET", KEYS, TEXTS),
    call("GETDEL", KEYS),
    optional(call("GETEX", KEYS), LATER, word("persist", "NX")),
    several("MSETNX", KEYS, TEXTS),
    call("APPEND", KEYS, TEXTS),
    call("GETRANGE", KEYS, NUMBERS, NUMBERS),
    call("SUBSTR", KEYS, NUMBERS, NUMBERS),
    call("SETRANGE", KEYS, NUMBERS, TEXTS),
    call("INCRBYFLOAT", KEYS, FLOATS | TEXTS),
    call("INCR", KEYS),
    optional(call("EXPIRE", KEYS, NOT_SO_FAR), word("NX", "xx", "Gt", "LT", "no")),
    optional(call("PEXPIRE", KEYS, NOT_SO_FAR), word("NX", "xx", "Gt", "LT", "no")),
    optional(call("EXPIREAT", KEYS, FAR), word("NX", "xx", "Gt", "LT", "no")),
    optional(call("PEXPIREAT", KEYS, FAR), word("NX", "xx", "Gt", "LT", "no")),
    call("TTL", KEYS),
    call("EXPIRETIME", KEYS),
    call("PTTL", KEYS),
    call("PEXPIRETIME", KEYS),
    call("PERSIST", KEYS),
    call("RENAME", KEYS, KEYS),
    call("RENAMENX", KEYS, KEYS),
    optional(call("COPY", KEYS, KEYS), word("replace"), st.tuples(st.just("DB"), st.sampled_from(["0", "1", "16"]))),
    call("MOVE", KEYS, DATABASES),
    call("SWAPDB", DATABASES, DATABASES),
    call("TOUCH", KEYS),
    call("EXISTS", KEYS),
    call("GET", KEYS),
    call("DBSIZE"),
    call("SELECT", st.sampled_from(["0", "1"])),
)

LOOKS = st.one_of(
    call("RANDOMKEY"),
    call("TIME"),
    call("OBJECT", st.just("ENCODING"), KEYS),
    call("MGET", KEYS, KEYS),
)
"""Commands that depend on randomness or time, or that have a documented difference."""

DATA = st.one_of(
    call("GET", KEYS),
    call("SET", KEYS, TEXTS),
    call("SET", KEYS, TEXTS),
    several("MGET", KEYS),
    several("MSET", KEYS, TEXTS),
    several("DEL", KEYS),
    several("UNLINK", KEYS),
    several("EXISTS", KEYS),
    call("TYPE", KEYS),
    call("STRLEN", KEYS),
    call("INCR", KEYS),
    call("DECR", KEYS),
    call("INCRBY", KEYS, TEXTS),
    call("DECRBY", KEYS, TEXTS),
    call("KEYS", PATTERNS),
    call("SCAN", st.just("0"), st.just("COUNT"), st.just("1000")),
    call("SCAN", st.just("0"), st.just("COUNT"), st.just("1000"), st.just("match"), PATTERNS),
    call("SCAN", st.just("0"), st.just("COUNT"), st.just("1000"), st.just("type"), st.sampled_from(["string", "Hash"])),
    call("DBSIZE"),
    optional(call("FLUSHDB"), word("ASYNC", "sync")),
    call("FLUSHALL", st.sampled_from(["async", "SYNC", "now"])),
    call("SELECT", st.sampled_from(["0", "1", "15", "16", "-1", "x"])),
)
TOGETHER = st.one_of(
    *(st.just((name,)) for name in ("MULTI", "EXEC", "MULTI", "EXEC", "DISCARD", "UNWATCH", "RESET", "PING", "GET")),
    several("WATCH", KEYS),
    call("SET", KEYS, TEXTS),
    call("GET", KEYS),
    call("INCR", KEYS),
    call("SELECT", st.sampled_from(["0", "1", "16"])),
    call("HELLO", st.sampled_from(["2", "3", "4"])),
    call("CLIENT", st.just("GETNAME")),
    call("CLIENT", st.just("SETNAME"), KEYS),
    call("ECHO", KEYS),
    st.sampled_from([("exec", "a"), ("discard", "a"), ("client", "no"), ("nothing",), ("multi", "a")]),
)
"""Transactions, and what happens between WATCH and EXEC."""
HANDED = st.sampled_from(["", "0", "1", "a", "-1", "nx", "ex", "count", "match", "\xff", "'", "a b"])
NOT_ANYHOW = {"spop", "quit", "time", "randomkey", "command", "readonly", "readwrite"}
NOT_ANYHOW |= COMMANDS.keys() - REDIS_COMMANDS  # our own commands, and those that need a newer Redis
NOT_ANYHOW |= {"sentinel", "cluster", "role", "asking"}  # a standalone Redis lacks or disables these
NOT_ANYHOW |= {"monitor", "save", "bgsave", "lastsave"}  # they change the server or the connection, or tell the time
NOT_ANYHOW |= {"dump", "sync", "replconf"}  # payloads differ for equal values, and there is no replication
NOT_ANYHOW |= {"pfcount", "sort", "sort_ro"}  # see `DERIVED` in strategies_derived.py
ANSWERED_PIECEMEAL = {"subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"}
"""Commands with one reply for each argument."""
WAITING = {name for name, command in COMMANDS.items() if "blocking" in command.flags} | ANSWERED_PIECEMEAL
"""Blocking commands, which hold back later replies on their connection; they have separate tests."""
ANYHOW = (
    st.tuples(st.sampled_from(sorted({*COMMANDS, "nothing"} - NOT_ANYHOW - WAITING)), st.lists(HANDED, max_size=4))
    .map(lambda parts: (parts[0], *parts[1][: 2 if parts[0] in {"zrank", "zrevrank"} else None]))
    .filter(lambda words: (words[0], len(words)) != ("auth", 3))
)
"""Commands with arbitrary arguments, mostly refused.

ZRANK has no third argument in Redis 7.0. Redis 7.2 and later send no reply to AUTH with an unknown user in a pipeline.
"""
