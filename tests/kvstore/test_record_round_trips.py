"""Each kind of record that the product interprets means the same after a start from a snapshot, also at its limits."""

from hashlib import sha1

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.keyspace.file_password import FilePassword
from kvstore.keyspace.idle_timeout import idle_timeout_s
from kvstore.keyspace.memory_limit import limit_of
from kvstore.keyspace.session_table import SessionRecord, user_of
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.commands.batches import Store
from tests.sizes import sized

BYTES = "".join(map(chr, range(256)))
WORD = "".join(each for each in BYTES if each not in " \t\n\v\f\r\0/")
LARGEST, LAST_ID = str(2**63 - 1), f"{2**64 - 1}-{2**64 - 1}"
ESCAPED = "".join(f"\\{byte}" for byte in range(1, 256))
REGISTERED = f"{{function_name='f', callback=function() end, description='{ESCAPED}'}}"
LIBRARY = f"#!lua name=a\nredis.register_function{REGISTERED}"
SCRIPT = "return ':\xff'"
LATEST = VersionEnabled(version=NEWEST)


def restarted(store: Store, *writes) -> Store:
    """Execute the writes, and return another store that has loaded the resulting records."""
    for write in writes:
        assert not store(write, usable=LATEST)[0].startswith("-"), write
    other = Store()
    other.keyspace.apply(sorted(store.keyspace.records()))
    return other


@pytest.mark.parametrize(
    ("writes", "read"),
    [
        pytest.param([("FLUSHDB",), ("SET", BYTES, BYTES, "PXAT", LARGEST)], ("PEXPIRETIME", BYTES), id="key"),
        pytest.param([("HSET", BYTES, BYTES, BYTES, "", "")], ("HGET", BYTES, BYTES), id="small hash"),
        pytest.param(
            [("HSET", "k", BYTES, ""), ("HPEXPIREAT", "k", str(2**46 - 1), "FIELDS", "1", BYTES)],
            ("HPEXPIRETIME", "k", "FIELDS", "1", BYTES),
            id="field expiry",
        ),
        pytest.param(
            [("ZADD", "k", "-inf", BYTES, "5e-324", "", "1.7976931348623157e308", "/")],
            ("ZRANGE", "k", "0", "-1", "WITHSCORES"),
            id="scores",
        ),
        pytest.param(
            [
                ("XADD", "k", LAST_ID, BYTES, BYTES),
                ("XGROUP", "CREATE", "k", BYTES, "0", "ENTRIESREAD", "0"),
                ("XREADGROUP", "GROUP", BYTES, BYTES, "STREAMS", "k", ">"),
                ("XCLAIM", "k", BYTES, "", "0", LAST_ID, "RETRYCOUNT", LARGEST),
            ],
            ("XINFO", "STREAM", "k", "FULL"),
            id="stream",
        ),
        pytest.param(
            [("SCRIPT", "LOAD", SCRIPT)], ("EVALSHA", sha1(SCRIPT.encode("latin-1")).hexdigest(), "0"), id="script"
        ),
        pytest.param([("FUNCTION", "LOAD", LIBRARY)], ("FUNCTION", "LIST", "WITHCODE"), id="function"),
        pytest.param(
            [("ACL", "SETUSER", WORD, f">{BYTES}", "~\x85\xa0\xff\0", f"&{WORD}", "+select|\x85\xff")],
            ("ACL", "LIST"),
            id="user",
        ),
    ],
)
def test_read_has_the_same_reply_after_a_restart(writes, read):
    other = restarted(store := Store(), *writes)
    assert not (reply := store.ask(*read)).startswith("-")
    assert other.ask(*read) == reply


def test_largest_settings_are_the_same_after_a_restart():
    other = restarted(Store(), ("CONFIG", "SET", "maxmemory", "9" * 20 + "gb", "timeout", str(2**31 - 1)))
    assert (limit_of(other.keyspace, None), idle_timeout_s(other.keyspace)) == (2**63 - 1, 2**31 - 1)


def test_session_record_keeps_any_user_and_reply():
    session = SessionRecord(2**53, 2**63 - 1, WORD, BYTES)
    assert (SessionRecord.decode(session.encode()), user_of(session.encode())) == (session, WORD)


@settings(max_examples=sized(100), deadline=None)
@given(st.lists(st.tuples(st.sampled_from(["0001", "0002", "000A"]), st.sampled_from(["", "a" * 64, "b" * 64]))))
def test_record_of_the_password_files_keeps_every_report(reports):
    state = FilePassword()
    for node, reported in reports:
        state = state.after_report(node, reported, None, 2)
        assert FilePassword.parse(str(state)) == state
