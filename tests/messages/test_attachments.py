"""Long strings of any bytes cross a stream unchanged, and no damaged or truncated frame is taken for a message."""

from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from messages.attachments import LONG
from messages.codec import Rejection, decode, encode, entry_bytes, framed, stamp_of, stamped
from messages.entry import Entry, Write
from messages.ids import ClientId, Instant, LogIndex, RequestId, Term
from messages.kvstore.call import Call, Transaction
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward, ForwardReplies, InstallSnapshot, LeaderCheck, Outbound
from tests.messages.stream_messages import STREAM, A, B, append, batch

texts = st.tuples(st.text(st.characters(max_codepoint=255), min_size=1), st.sampled_from([1, LONG - 1, LONG, 3 * LONG]))
"""Strings of any bytes, short and long."""
repeated = texts.map(lambda each: each[0] * (each[1] // len(each[0]) + 1))


def messages(some: list[str]) -> tuple[Outbound, ...]:
    """Generate every kind of message that may hold long strings."""
    write = Write(client=ClientId("0010"), MID=RequestId("m"), key="k", value=some[0])
    call = Call(db=0, protocol=2, arguments=("SET", *some))
    transaction = Transaction(watched=(), calls=(call, some[0], call))
    forward = Forward(
        src=A,
        dst=B,
        leader=B,
        term=Term(1),
        asker="a",
        first=LogIndex(1),
        settled=LogIndex(0),
        asked=(
            ForwardedRequest(connection=1, call=call),
            ForwardedRequest(connection=0, call=Call(db=0, protocol=2, arguments=("TIME",)), ends=LogIndex(7)),
            ForwardedRequest(connection=2, call=Call(db=0, protocol=3, arguments=("EXEC",), transaction=transaction)),
        ),
    )
    snapshot = InstallSnapshot(
        src=A,
        dst=B,
        leader=A,
        term=Term(1),
        last_included_index=LogIndex(1),
        last_included_term=Term(1),
        offset=LogIndex(0),
        records=tuple((f"k{number}", content) for number, content in enumerate(some)),
        checksum=1,
        done=True,
        at=Instant(0),
    )
    answers = ForwardReplies(
        src=A, dst=B, leader=A, term=Term(1), asker="a", taken=LogIndex(1), answers=tuple(enumerate(some))
    )
    return append(batch(*some, None), Entry(term=Term(1), write=write), batch(*some)), forward, snapshot, answers


@given(st.lists(repeated, min_size=1, max_size=3), st.integers(1, 10**15))
@settings(deadline=None)
def test_framed_peer_message_decodes_unchanged_with_its_logical_timestamp(some, clock) -> None:
    for message in messages(some):
        frame = framed(message, clock)
        assert stamp_of(frame) == clock
        assert decode(frame, STREAM) == message


@given(st.text(max_size=LONG - 1))
@settings(deadline=None)
def test_frame_without_long_strings_is_the_same_json_as_a_datagram(text) -> None:
    """So a node's trail reads like a replica's, and older nodes can decode the frame."""
    for message in (*messages([text]), LeaderCheck(src=A, dst=B, leader=B, term=Term(1))):
        assert framed(message, 7) == stamped(encode(message), 7)


def test_binary_attachment_of_a_peer_message_takes_little_more_space_than_its_bytes() -> None:
    content = Random(1).randbytes(100_000).decode("latin-1")
    entry = batch(content)
    frame = framed(append(entry), 7)
    assert len(frame) < len(content) + 500
    assert 0 < len(frame) - entry_bytes(entry) < 500
    assert len(encode(append(entry))) > 2 * len(content)


def test_long_string_beyond_latin_1_stays_in_the_json_of_a_peer_message() -> None:
    message = append(batch("€" * LONG, "b" * LONG))
    assert decode(framed(message, 7), STREAM) == message


@pytest.mark.parametrize("damage", ["a byte of the text", "a byte of the size", "less", "more"])
def test_damaged_peer_frame_has_no_valid_timestamp_and_raises_nothing(damage) -> None:
    frame = bytearray(framed(append(batch("a" * LONG, "b" * LONG)), 7))
    if damage == "less":
        del frame[-LONG:-9]
    elif damage == "more":
        frame[-9:-9] = b"more"
    else:
        frame[-12 if damage == "a byte of the text" else -2] ^= 1
    assert stamp_of(bytes(frame)) == 0
    decode(bytes(frame), STREAM)


@pytest.mark.parametrize(("size", "says"), [(LONG, LONG + 1), (LONG, LONG - 1), (LONG, -1), (LONG, "x")])
def test_frame_whose_attachments_do_not_match_its_json_is_rejected(size, says) -> None:
    json = encode(append(batch(f"\uffff{says}")))
    found = decode(b"".join((json, b"a" * size, size.to_bytes(8, "big"), b"\xff")), STREAM)
    assert isinstance(found, Rejection)
    assert found.reason == "malformed"


def test_datagram_decoder_rejects_a_frame_with_attachments() -> None:
    found = decode(framed(append(batch("a" * LONG)), 7))
    assert isinstance(found, Rejection)
    assert found.reason == "not_utf8"
