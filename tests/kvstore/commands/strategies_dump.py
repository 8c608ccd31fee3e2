"""Calls of RESTORE with every option, and with valid and invalid payloads."""

from hypothesis import strategies as st

from kvstore.rdb.model import Value
from kvstore.rdb.primitives import VERSION, seal_payload
from kvstore.rdb.writer import encode_payload
from tests.kvstore.commands.strategies import KEYS, call, optional, word

_PAYLOADS = st.sampled_from(
    [
        *(
            encode_payload(Value(type_, [("1", "m")[:size]]), VERSION)
            for type_, size in [("string", 1), ("zset", 2)] * 3
        ),
        *("", "garbage, long enough", seal_payload(b"\0\x01v", 99)),
        *map(seal_payload, (b"\x63", b"\0\x3fab", b"\x02\0", b"\x02\x02\x01a\x01a", b"\0\x01vmore")),
    ]
)
_TTLS = st.sampled_from(["0", "0", "100000", "4102444800000", "-1", "x"])
_NUMBERS = st.sampled_from(["0", "255", "256", "-1", "x"])

RESTORE = optional(
    call("RESTORE", KEYS, _TTLS, _PAYLOADS),
    word("REPLACE", "replace", "ABSTTL", "FREQ", "other"),
    st.tuples(st.sampled_from(["IDLETIME", "FREQ"]), _NUMBERS),
)
AROUND_RESTORE = st.one_of(RESTORE, RESTORE, call("GET", KEYS), call("TYPE", KEYS), call("PEXPIRETIME", KEYS))
