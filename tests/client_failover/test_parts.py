"""The client core's table of commands, its reply splitter, and its choice of a node."""

import tracemalloc

import pytest
from hypothesis import given
from hypothesis import strategies as st

from client_failover import session
from client_failover.commands import BLOCKING_READS, kind_of, timeout_of
from client_failover.frames import ReplySplitter
from client_failover.nodes import AVOID_S, NodeList
from kvstore.commands.admin.introspection import with_subcommands
from kvstore.commands.table import COMMANDS
from kvstore.connections.connection import SETS_MODE
from kvstore.execution.blocking import timeout_ms_of
from kvstore.keyspace.session_table import SMALL_REPLY_MAX, TTL_MS

FRAMES = [
    *(b"+OK\r\n", b"-ERR x\r\n", b":1\r\n", b"$-1\r\n", b"$0\r\n\r\n", b"$4\r\n\r\n*1\r\n", b"*-1\r\n", b"*0\r\n"),
    *(b"_\r\n", b",1.5\r\n", b"#t\r\n", b"=5\r\ntxt:a\r\n", b"%1\r\n+k\r\n~1\r\n:1\r\n", b">2\r\n+a\r\n*1\r\n_\r\n"),
]
ALL = [command for command in with_subcommands(COMMANDS.values()) if not command.subcommands]


def kind(command):
    if "blocking" not in command.flags:
        return kind_of(command.name.split("|"))
    return kind_of([command.name, *(["1", "BLOCK", "1"] if command.name == "changes" else ["BLOCK", "1"])]).replace(
        "write", "blocking"
    )


@given(st.lists(st.sampled_from(FRAMES), min_size=1), st.lists(st.sampled_from(FRAMES)), st.data())
def test_splitter_keeps_nothing_of_a_discarded_reply_and_finds_those_after_it(items, later, data) -> None:
    discarded = b"*%d\r\n$40\r\n%s\r\n%s" % (len(items) + 1, b"\r\n" * 20, b"".join(items))
    everything, splitter = discarded + b"".join(later), ReplySplitter()
    at = data.draw(st.integers(1, len(discarded) - 1))
    found = splitter.feed(everything[:at])
    splitter.discard(b"+substitute\r\n")
    while at < len(everything):
        found += splitter.feed(everything[at : (at := at + data.draw(st.integers(1, 30)))])
        assert found or len(splitter.buffer) < 10
    assert found == [b"+substitute\r\n", *later]


def test_exactly_once_client_sends_no_command_that_may_write_without_a_session() -> None:
    writes = [each for each in ALL if (each.may_write or "write" in each.flags) and not each.name.startswith("session")]
    assert [
        each.name for each in writes if kind(each) not in {"write", "blocking"} or each.name in BLOCKING_READS
    ] == []


def test_exactly_once_client_sends_every_read_except_scripts_without_a_session() -> None:
    reads = [each for each in ALL if "readonly" in each.flags and "noscript" not in each.flags]
    assert [each.name for each in reads if kind(each) != "read" and each.name not in BLOCKING_READS] == []


def test_exactly_once_client_sends_blocking_and_connection_changing_commands_alone() -> None:
    special = [each for each in ALL if "blocking" in each.flags or each.name in SETS_MODE]
    assert [each.name for each in special if kind(each) in {"read", "write"}] == []


def test_exactly_once_client_limits_follow_those_of_the_server() -> None:
    assert (session.SESSION_USE_S * 4000, session.SMALL_REPLY_MAX) == (TTL_MS, SMALL_REPLY_MAX)


@pytest.mark.parametrize(
    "word",
    [
        *("0", "1", "0.5", "1e2", "-1", "x", "", " 1", "1_0", "nan", "inf", "+1", "01", "9e99", "-0.0005"),
        *("9000000000000000", str(2**63 - 1)),
    ],
)
@pytest.mark.parametrize(
    "words", ["BLPOP q {}", "BZMPOP {} 1 z MIN", "XREAD COUNT 1 BLOCK {} STREAMS s $", "WAIT 1 {}"]
)
def test_exactly_once_client_accepts_the_same_timeouts_as_the_server(words, word) -> None:
    request = [each.format(word) for each in words.split()]
    timeout, expected_ms = timeout_of(request), timeout_ms_of(tuple(request))
    assert (None if timeout is None else timeout.seconds * 1000) == (expected_ms if expected_ms != 0 else float("inf"))


@given(st.lists(st.sampled_from(FRAMES)), st.lists(st.integers(1, 9), min_size=1))
def test_reply_splitter_returns_whole_replies_however_the_bytes_arrive(frames, sizes) -> None:
    data, splitter, found = b"".join(frames), ReplySplitter(), []
    while data:
        sizes.append(size := sizes.pop(0))
        found += splitter.feed(data[:size])
        data = data[size:]
    assert found == frames


def test_reply_splitter_rejects_another_protocol() -> None:
    with pytest.raises(ValueError, match="400 Bad"):
        ReplySplitter().feed(b"HTTP/1.1 400 Bad Request\r\n")


def test_client_uses_discovered_nodes_only_while_all_configured_ones_have_failed_recently() -> None:
    nodes = NodeList([("a", 1), ("b", 1)])
    nodes.learn("b:1 [::1]:2")
    nodes.leave(("a", 1), 0.0)
    assert nodes.current == ("b", 1)
    nodes.leave(("b", 1), 1.0)
    assert nodes.current == ("::1", 2)
    assert nodes.candidates(AVOID_S + 2) == [("::1", 2), ("a", 1), ("b", 1)]


@given(
    st.lists(st.lists(st.sampled_from([b"$1\r\na\r\n", b":1\r\n", b"*1\r\n+b\r\n", b"*0\r\n"]), max_size=3)), st.data()
)
def test_reply_splitter_separates_replies_that_begin_alike(arrays, data) -> None:
    frames = [b"*%d\r\n%s" % (len(items), b"".join(items)) for items in arrays for _ in range(2)]
    whole, splitter = b"".join(frames), ReplySplitter()
    cut = data.draw(st.integers(0, len(whole)))
    assert splitter.feed(whole[:cut]) + splitter.feed(whole[cut:]) == frames
    assert not splitter.buffer


def test_reply_splitter_copies_a_long_array_only_once() -> None:
    whole, splitter = b"*100\r\n" + b"$10000\r\n%s\r\n" % (b"x" * 10_000) * 100, ReplySplitter()
    tracemalloc.start()
    try:
        frames = [frame for at in range(0, len(whole), 50_000) for frame in splitter.feed(whole[at : at + 50_000])]
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert frames == [whole]
    assert peak < 2.5 * len(whole)
