"""Strategies for the options of connection and server commands and RESTORE, and for BLOCK where it cannot block."""

from hypothesis import strategies as st

from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import NUMBERS, call, optional, word
from tests.kvstore.commands.strategies_derived import joined, one_of

NO_CLIENT = "999999999"
"""An ID that no client has, so that CLIENT KILL and UNBLOCK leave the connections of the test alone."""
CLIENT_TYPE = st.tuples(st.just("TYPE"), one_of("normal", "MASTER", "replica", "slave", "pubsub", "x"))
SWITCH = word("ON", "off", "x")

TTLS = one_of("0", "4102444800000", "-1")
PAYLOAD = "\x00\x01v\n\x00\x91\x08\xce\xb2\x198\x8a\xce"
"""The string `v`, as DUMP of Redis 7.0 returns it."""

_SINCE_7_2 = (
    joined(st.just(("CLIENT", "NO-TOUCH")), SWITCH),
    call("CLIENT", st.just("SETINFO"), one_of("LIB-NAME", "lib-ver", "x"), one_of("a", "", "a b")),
)
_COMMANDS = st.one_of(
    optional(
        st.just(("CLIENT", "KILL", "ID", NO_CLIENT)),
        CLIENT_TYPE,
        st.tuples(one_of("ADDR", "laddr"), st.just("127.0.0.1:1")),
        st.tuples(st.just("USER"), one_of("default", "missing")),
        st.tuples(st.just("SKIPME"), one_of("yes", "NO", "x")),
    ),
    joined(st.just(("CLIENT", "LIST")), CLIENT_TYPE | st.tuples(st.just("ID"), one_of(NO_CLIENT, "x"))),
    joined(st.just(("CLIENT", "NO-EVICT")), SWITCH),
    joined(st.just(("CLIENT", "REPLY")), word("ON", "x")),
    joined(st.just(("CLIENT", "UNBLOCK", NO_CLIENT)), word("TIMEOUT", "error", "x")),
    call("COMMAND", st.just("LIST"), st.just("FILTERBY"), one_of("MODULE", "aclcat", "PATTERN", "x"), st.just("geo")),
    optional(
        call("HELLO", one_of("2", "3")),
        st.just(("AUTH", "default", "any")),
        st.tuples(st.just("SETNAME"), one_of("a", "a b")),
    ),
    call("MEMORY", st.just("USAGE"), st.just("missing"), one_of("SAMPLES", "x"), NUMBERS),
    optional(
        joined(word("RESTORE", "restore-asking"), st.tuples(one_of("a", "b"), TTLS, st.just(PAYLOAD))),
        word("REPLACE", "absttl", "x"),
        st.tuples(one_of("IDLETIME", "freq"), NUMBERS),
    ),
    call("ACL", st.just("LOG"), one_of("RESET", "0", "x")),
    call("SCRIPT", st.just("FLUSH"), one_of("ASYNC", "sync", "x")),
    *(_SINCE_7_2 if VERSION >= (7, 2) else ()),
)
_BLOCKING_READS = joined(
    st.sampled_from([("XREAD",), ("XREADGROUP", "GROUP", "g", "ann")]),
    st.tuples(st.just("BLOCK"), one_of("0", "-1", "x"), st.just("STREAMS"), one_of("a", "b"), one_of("0", "$", ">")),
).map(lambda read: [("MULTI",), ("XGROUP", "CREATE", "a", "g", "0", "MKSTREAM"), read, ("EXEC",)])

SERVER_OPTIONS = st.lists(_COMMANDS, min_size=1, max_size=8) | _BLOCKING_READS
"""A list of commands."""
