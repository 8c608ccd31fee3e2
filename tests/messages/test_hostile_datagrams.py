"""For any bytes, the decoder quickly returns a message or a rejection, and never raises."""

import json
import time
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Final, get_args

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from messages.codec import DATAGRAM_BYTES_MAX, Reason, Rejection, decode
from messages.entry import Entry, Write
from messages.ids import ClientId, DiskId, Instant, LogIndex, NodeId, RequestId, Term
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import (
    AppendAccepted,
    AppendEntries,
    AppendRejected,
    ClientRequest,
    Forward,
    ForwardReplies,
    Hello,
    InstallSnapshot,
    LeaderCheck,
    LeaderLost,
    PreVote,
    PreVoteReply,
    RegisterDisk,
    RegisterDiskReply,
    RequestVote,
    SnapshotReply,
    SteppedDown,
    TimeoutNow,
    VoteReply,
)
from messages.wire import Inbound as Decoded
from tests.messages.corruption import MUTATIONS
from tests.messages.datagrams import written
from tests.sizes import sized
from tests.speed import scaled

MUTATED: Final = 110_000
CPU_S_MAX: Final = 0.1
"""For one datagram; even the largest takes a few milliseconds."""

ME, PEER, CLIENT, MID = NodeId("0001"), NodeId("0002"), ClientId("0015"), RequestId("mid")
LOG: Final = (
    Entry(term=Term(2)),
    Entry(term=Term(3), write=Write(client=CLIENT, MID=MID, key="clé", value="värde 😀")),
)

REQUEST_FIELDS: Final = {"src": CLIENT, "dst": ME, "leader": PEER, "MID": MID, "key": "clé", "value": "värde 😀"}

GOOD: Final[tuple[Decoded, ...]] = (
    *(msgspec.convert(REQUEST_FIELDS | {"expected": "old"}, kind) for kind in get_args(ClientRequest)),
    Hello(src=PEER, dst=ME, leader=PEER),
    Forward(
        src=PEER,
        dst=ME,
        leader=ME,
        term=Term(3),
        asker="0002.1",
        first=LogIndex(7),
        settled=LogIndex(5),
        asked=(ForwardedRequest(connection=4, call=Call(db=0, protocol=2, arguments=("SET", "k", "\xff"))),),
    ),
    ForwardReplies(
        src=PEER, dst=ME, leader=PEER, term=Term(3), asker="0001.1", taken=LogIndex(7), answers=((6, "+OK\r\n"),)
    ),
    PreVote(src=PEER, dst=ME, leader=PEER, term=Term(4), last_log_index=LogIndex(9), last_log_term=Term(3)),
    PreVoteReply(src=PEER, dst=ME, leader=PEER, term=Term(3), proposed=Term(4), granted=True),
    RequestVote(src=PEER, dst=ME, leader=PEER, term=Term(4), last_log_index=LogIndex(9), last_log_term=Term(3)),
    VoteReply(src=PEER, dst=ME, leader=PEER, term=Term(4), granted=False),
    AppendEntries(
        src=PEER,
        dst=ME,
        leader=PEER,
        term=Term(3),
        prev_log_index=LogIndex(7),
        prev_log_term=Term(2),
        entries=LOG,
        commit_index=LogIndex(6),
        at=Instant(12.5),
        quiet=False,
    ),
    AppendAccepted(
        src=PEER, dst=ME, leader=PEER, term=Term(3), match_index=LogIndex(9), commit_index=LogIndex(7), at=Instant(1.0)
    ),
    AppendRejected(
        src=PEER,
        dst=ME,
        leader=PEER,
        term=Term(3),
        prev_log_index=LogIndex(9),
        conflict_index=LogIndex(4),
        conflict_term=Term(2),
        at=Instant(1.0),
    ),
    InstallSnapshot(
        src=PEER,
        dst=ME,
        leader=PEER,
        term=Term(3),
        last_included_index=LogIndex(9),
        last_included_term=Term(2),
        offset=LogIndex(1),
        records=(("v/clé", "värde 😀"), ("w/0000000000000009", '[[9,"0015","mid"]]')),
        checksum=4711,
        done=True,
        at=Instant(1.0),
    ),
    SnapshotReply(
        src=PEER,
        dst=ME,
        leader=PEER,
        term=Term(3),
        last_included_index=LogIndex(9),
        offset=LogIndex(3),
        at=Instant(1.0),
    ),
    LeaderCheck(src=PEER, dst=ME, leader=PEER, term=Term(3)),
    TimeoutNow(src=PEER, dst=ME, leader=PEER, term=Term(3)),
    SteppedDown(src=PEER, dst=ME, leader=PEER, term=Term(3), cause="no_majority"),
    LeaderLost(src=PEER, dst=ME, leader=PEER, term=Term(3), last_log_index=LogIndex(7), last_log_term=Term(3)),
    RegisterDisk(src=PEER, dst=ME, leader=PEER, disk=DiskId("d1")),
    RegisterDiskReply(src=PEER, dst=ME, leader=PEER, disk=DiskId("d1"), known=True),
)


def check(datagram: bytes) -> Reason | None:
    """Decode, and check that the result is a whole message, or a rejection with its reason and position."""
    began = time.thread_time()
    outcome = decode(datagram)
    assert time.thread_time() - began < scaled(CPU_S_MAX)
    if not isinstance(outcome, Rejection):
        assert decode(written(outcome)) == outcome, "an accepted message must survive encoding and decoding"
        return None
    assert outcome.where.startswith("$")
    assert outcome.detail
    return outcome.reason


def mutated(count: int, random: Random) -> Iterator[bytes]:
    """Yield valid messages corrupted in every way, some of them twice."""
    good = [written(message) for message in GOOD]
    for number in range(count):
        mutate = MUTATIONS[number % len(MUTATIONS)]
        damaged = mutate(random.choice(good), random)
        yield MUTATIONS[0](damaged, random) if damaged and random.random() < 0.1 else damaged


def test_sample_messages_for_decoder_fuzzing_cover_every_type_and_are_accepted() -> None:
    assert {type(message) for message in GOOD} == set(get_args(Decoded))
    assert [decode(written(message)) for message in GOOD] == list(GOOD)


@pytest.mark.sweep
def test_damaged_datagrams_decode_to_a_message_or_a_rejection() -> None:
    outcomes = Counter(check(datagram) for datagram in mutated(MUTATED, Random("hostile datagrams")))
    assert outcomes.total() >= 100_000
    assert outcomes.keys() == {*get_args(Reason), None} - {"oversize"}
    assert min(outcomes.values()) >= 100, "each outcome should occur at least 100 times"


@pytest.mark.parametrize("piece", [b"[", b'{"a":', b'"', b"\\", b"9", b"-", b"\xf0\x9f\x98\x80", b"\xff", b"\0", b" "])
@pytest.mark.parametrize("size", [0, 1, DATAGRAM_BYTES_MAX, DATAGRAM_BYTES_MAX + 1])
def test_decoder_survives_a_datagram_filled_with_one_repeated_token(piece: bytes, size: int) -> None:
    datagram = (piece * size)[:size]
    assert check(datagram) == "oversize" if size > DATAGRAM_BYTES_MAX else check(datagram) is not None


@pytest.mark.parametrize("field", ["key", "entries", "unknown"])
@pytest.mark.parametrize(("opened", "closed"), [("[", "]"), ('{"a":', "}")])
def test_most_deeply_nested_datagram_is_rejected(field: str, opened: str, closed: str) -> None:
    depth = (DATAGRAM_BYTES_MAX - 100) // len(opened + closed)
    assert check(f'{{"type":"append","{field}":{opened * depth}1{closed * depth}}}'.encode()) == "not_json"


@given(datagram=st.binary(max_size=200))
@example(datagram=b"")
@settings(max_examples=sized(300), deadline=None)
def test_decoder_survives_arbitrary_bytes(datagram: bytes) -> None:
    check(datagram)


values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(), lambda inner: st.lists(inner, max_size=3)
)
tags = st.sampled_from([message.type for message in GOOD])


@given(fields=st.dictionaries(st.sampled_from(["src", "dst", "leader", "term", "entries", "MID"]), values), tag=tags)
@settings(max_examples=sized(300), deadline=None)
def test_decoder_survives_arbitrary_json_objects(fields: dict[str, object], tag: str) -> None:
    check(json.dumps({**fields, "type": tag}).encode())
