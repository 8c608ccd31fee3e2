"""Requests, changes and replies always fit into peer messages; a larger message would never arrive."""

import pytest

from kvstore.keyspace.records import VALUE_BYTES_MAX
from messages import codec
from messages.ids import Instant
from messages.kvstore.call import Call, Transaction
from messages.kvstore.gateway import StaleReadReplies
from messages.kvstore.store import ReadStale
from messages.wire import AppendEntries, Forward
from server.peers.transport import TCP
from tests.kvstore.single_leader import NOW_MS, Leader, call, store_of

WORST = "\x01" * 1_000
"""JSON takes six bytes for each of these characters; they are too few to be attached."""
LONGEST = "v" * (VALUE_BYTES_MAX - 100)


def frame_bytes(message) -> int:
    return len(codec.framed(message, 10**15))


def appended(entry) -> AppendEntries:
    return AppendEntries(
        src="0001",
        dst="0002",
        leader="0001",
        term=10**9,
        prev_log_index=10**12,
        prev_log_term=10**9,
        entries=(entry,),
        commit_index=10**12,
        at=1e9 / 7,
        quiet=False,
    )


def refused(answer: str) -> bool:
    return answer.startswith("-ERR ") and "48000000 bytes" in answer


@pytest.mark.sweep
@pytest.mark.parametrize(
    "calls",
    [
        [call("SET", str(number), WORST) for number in range(15_000)],
        [call("SET", str(number), LONGEST) for number in range(12)],
        [call("GETSET", str(number % 10), WORST * 4) for number in range(10_000)],
    ],
    ids=["short values", "long values", "answers that are kept in the log"],
)
def test_large_concurrent_requests_are_split_over_several_entries(calls) -> None:
    leader = Leader()
    assert not any(map(refused, leader.ask(*calls)))
    assert len(leader.entries) > 1
    assert max(frame_bytes(appended(entry)) for entry in leader.entries) < TCP.frame_bytes_max


def test_request_that_changes_too_much_for_one_entry_is_refused_as_a_whole() -> None:
    leader = Leader()
    texts = [text for number in range(8_500) for text in (f"key {number}", WORST)]
    as_one = Transaction(watched=(), calls=(call("SET", "a", "1"), call("MSET", *texts)))
    answers = leader.ask(
        call("MSET", *texts),
        Call(db=0, protocol=2, arguments=("EXEC",), transaction=as_one),
        call("MGET", "a", "key 1"),
        call("MSET", *texts[:14_000]),
    )
    assert [refused(answer) for answer in answers] == [True, True, False, False]
    assert answers[2:] == ["*2\r\n$-1\r\n$-1\r\n", "+OK\r\n"]
    assert max(frame_bytes(appended(entry)) for entry in leader.entries) < TCP.frame_bytes_max


@pytest.mark.sweep
def test_string_appended_to_in_a_transaction_counts_only_with_its_final_size() -> None:
    leader = Leader()
    part = "v" * 80_000
    calls = tuple(call("APPEND", "a", part) for _ in range(100))
    [answer] = leader.ask(Call(db=0, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=(), calls=calls)))
    assert answer.endswith(":8000000\r\n")


def test_large_replies_are_split_over_several_peer_messages() -> None:
    leader = Leader(("k/0.0/a", f"s1::{LONGEST}"), ("k/0.0/b", f"s1::{WORST}"))
    answers = leader.ask(*[call("GET", "a")] * 7) + leader.ask(*[call("GET", "b")] * 12_000)
    assert [len(answer) > len(WORST) for answer in answers] == [True] * 12_007
    assert max(map(frame_bytes, leader.said)) < TCP.frame_bytes_max


def test_leader_resends_the_oldest_unacknowledged_large_reply_first() -> None:
    leader = Leader(("k/0.0/a", f"s1::{LONGEST}"))
    leader.ask(*[call("GET", "a")] * 7)
    question = {"src": "0002", "dst": "0001", "leader": "0001", "asker": "p", "term": 1, "first": 1, "asked": ()}
    heard = []
    for settled in (0, 0, 1, 6, 7):
        leader.led.accept([Forward(**question, settled=settled)], Instant(2.0), NOW_MS)
        [message] = leader.wire.take()
        assert message.taken == 7
        heard.append([number for number, _ in message.answers])
    assert heard == [[1], [1], [2], [7], []]


def test_oversized_reply_is_refused_before_it_is_built() -> None:
    leader = Leader(("k/0.0/a", f"s1::{LONGEST}"))
    reads = Transaction(watched=(), calls=(call("SET", "b", "1"), *[call("GET", "a")] * 6))
    answers = leader.ask(
        call("MGET", *"aaaaaa"),
        Call(db=0, protocol=2, arguments=("EXEC",), transaction=reads),
        call("GET", "b"),
        call("MGET", *"aaaaa"),
    )
    assert [refused(answer) for answer in answers] == [True, True, False, False]
    assert answers[2] == "$-1\r\n"


@pytest.mark.sweep
def test_expiry_of_keys_with_long_names_is_split_over_several_entries() -> None:
    names = [f"k/0.0/{number}{chr(1) * 60_000}" for number in range(1_000)]
    leader = Leader(*((name, "s1:1000:x") for name in names))
    while leader.led.tick(Instant(1.0), NOW_MS):
        leader.commit()
    leader.commit()
    assert leader.records.keyspace.database(0).count == 0
    assert max(frame_bytes(appended(entry)) for entry in leader.entries) < TCP.frame_bytes_max


def test_stale_reads_with_oversized_replies_are_left_to_the_leader() -> None:
    store, gateway = store_of(("k/0.0/a", f"s1::{LONGEST}"))
    for count in (7, 100):
        reads = tuple(call("GET", "a") for _ in range(count))
        store.on_receive(ReadStale(connection=1, calls=reads, applied=0, unix_ms=NOW_MS, at=Instant(1.0)))
    few, many = (message for message in gateway.take() if isinstance(message, StaleReadReplies))
    assert (len(few.answers), many.answers) == (3, ())  # the gateway asks for the other four next
