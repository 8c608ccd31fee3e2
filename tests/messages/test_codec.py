"""The codec writes the simulator protocol, reads back what it wrote, and computes what fits into a datagram."""

import json
import zlib

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from messages.codec import (
    DATAGRAM_BYTES_MAX,
    MID_BYTES_MAX,
    Rejection,
    decode,
    encode,
    entry_bytes,
    stamp_of,
    stamped,
)
from messages.entry import Entry
from messages.framing import ENVELOPE_BYTES, UDP
from messages.ids import (
    LARGEST_INTEGER,
    NOBODY,
    LogIndex,
    NodeId,
    RequestId,
)
from messages.wire import Fail, FromClient, Get, GetOk, Hello, Outbound, Put, PutOk, Redirect
from messages.wire import Inbound as Decoded
from tests.messages.datagrams import CLIENT, MID, REPLICA, append_of, large_entry, written
from tests.messages.strategies import INBOUND_TYPES, POSSIBLE, WIRE_TYPES, entries
from tests.sizes import sized

EACH = sized(40)
"""The number of messages of each kind. Strings and numbers, the hard part, are generated alike for all kinds."""


@pytest.mark.parametrize("kind", INBOUND_TYPES)
@given(data=st.data())
@settings(max_examples=EACH, deadline=None)
def test_message_to_a_replica_survives_encoding_and_decoding(kind: type, data: st.DataObject) -> None:
    message = data.draw(POSSIBLE[kind])
    assert decode(written(message)) == message


@pytest.mark.parametrize("kind", [kind for kind in WIRE_TYPES if kind not in INBOUND_TYPES])
@given(data=st.data())
@settings(max_examples=EACH, deadline=None)
def test_message_to_a_client_survives_encoding_and_decoding(kind: type, data: st.DataObject) -> None:
    message = data.draw(POSSIBLE[kind])
    assert msgspec.json.decode(written(message), type=kind) == message


@pytest.mark.parametrize("kind", WIRE_TYPES)
@given(data=st.data())
@settings(max_examples=sized(20), deadline=None)
def test_every_datagram_has_the_four_mandatory_fields_of_the_simulator_protocol(
    kind: type, data: st.DataObject
) -> None:
    fields = json.loads(written(data.draw(POSSIBLE[kind])))
    assert all(isinstance(fields[name], str) for name in ("src", "dst", "type"))
    assert isinstance(fields["leader"], str) or issubclass(kind, FromClient)  # a replica accepts requests without it


@pytest.mark.parametrize(
    ("message", "fields"),
    [
        (
            Hello(src=REPLICA, dst=NOBODY, leader=NOBODY),
            {"src": "0001", "dst": "FFFF", "leader": "FFFF", "type": "hello"},
        ),
        (
            GetOk(src=REPLICA, dst=CLIENT, leader=REPLICA, MID=MID, value=""),
            {"src": "0001", "dst": "0015", "leader": "0001", "type": "ok", "MID": "m1", "value": ""},
        ),
        (
            PutOk(src=REPLICA, dst=CLIENT, leader=REPLICA, MID=MID),
            {"src": "0001", "dst": "0015", "leader": "0001", "type": "ok", "MID": "m1"},
        ),
        (
            Redirect(src=REPLICA, dst=CLIENT, leader=NOBODY, MID=MID),
            {"src": "0001", "dst": "0015", "leader": "FFFF", "type": "redirect", "MID": "m1"},
        ),
        (
            Fail(src=REPLICA, dst=CLIENT, leader=NOBODY, MID=MID),
            {"src": "0001", "dst": "0015", "leader": "FFFF", "type": "fail", "MID": "m1"},
        ),
    ],
)
def test_simulator_protocol_messages_have_exactly_their_specified_fields(
    message: Outbound, fields: dict[str, str]
) -> None:
    assert json.loads(encode(message)) == fields


@pytest.mark.parametrize(
    ("datagram", "message"),
    [
        (
            b'{"src": "0015", "dst": "0001", "leader": "FFFF", "type": "get", "MID": "m1", "key": "k"}',
            Get(src=CLIENT, dst=REPLICA, leader=NOBODY, MID=MID, key="k"),
        ),
        (
            b'{"key":"k","value":"\\u00e9","MID":"m1","type":"put","leader":"FFFF","dst":"0001","src":"0015"}',
            Put(src=CLIENT, dst=REPLICA, leader=NOBODY, MID=MID, key="k", value="é"),
        ),
        (
            b'{"src": "0002", "dst": "0001", "leader": "FFFF", "type": "hello", "clock": {"0002": [1, 2]}}',
            Hello(src=NodeId("0002"), dst=REPLICA, leader=NOBODY),
        ),
    ],
)
def test_decoder_accepts_fields_in_any_order_and_ignores_unknown_ones(datagram: bytes, message: Decoded) -> None:
    assert decode(datagram) == message


@given(entry=entries)
def test_computed_entry_size_equals_the_size_that_the_entry_adds_to_a_datagram(entry: Entry) -> None:
    grown = len(encode(append_of((entry, entry)))) - len(encode(append_of((entry,))))
    assert grown == entry_bytes(entry)


def test_the_largest_entry_and_the_largest_numbers_fit_into_a_datagram() -> None:
    entry = large_entry(UDP.entry_bytes_max)
    assert entry_bytes(entry) == UDP.entry_bytes_max
    assert len(encode(append_of((entry,)))) <= DATAGRAM_BYTES_MAX


def test_reserved_envelope_size_covers_every_field_of_an_append() -> None:
    assert len(encode(append_of(()))) <= ENVELOPE_BYTES


def test_datagram_of_the_maximum_size_is_decoded_and_one_byte_more_is_rejected() -> None:
    empty = b'{"src":"0015","dst":"0001","leader":"FFFF","type":"get","MID":"m","key":""}'
    padding = b"k" * (DATAGRAM_BYTES_MAX - len(empty))
    fits = empty.replace(b'"key":""', b'"key":"%s"' % padding)
    assert isinstance(decode(fits), Get)
    assert decode(fits + b" ") == Rejection(reason="oversize", where="$", detail="65508 bytes")


@pytest.mark.parametrize(
    ("mid", "fits"), [("m" * 256, True), ("m" * 257, False), ("\0" * 42, True), ("\0" * 43, False)]
)
def test_request_whose_message_id_leaves_no_room_for_a_reply_is_rejected(mid: str, fits: bool) -> None:
    request = Get(src=CLIENT, dst=REPLICA, leader=NOBODY, MID=RequestId(mid), key="k")
    refused = Rejection(reason="malformed", where="$.MID", detail="more than 256 bytes")
    assert decode(msgspec.json.encode(request)) == (request if fits else refused)


def test_reply_with_the_largest_value_and_the_longest_message_id_fits_into_a_datagram() -> None:
    write = large_entry(UDP.entry_bytes_max).write
    assert write is not None
    mid = RequestId("m" * MID_BYTES_MAX)
    answer = GetOk(src=REPLICA, dst=CLIENT, leader=REPLICA, MID=mid, value=write.value, index=LogIndex(LARGEST_INTEGER))
    assert len(stamped(encode(answer), LARGEST_INTEGER)) <= DATAGRAM_BYTES_MAX


def test_checksum_is_seeded_with_the_low_32_bits_of_the_clock(monkeypatch) -> None:
    """Python 3.15 deprecates a larger seed. The expected checksum is the one that 0.9.0 sends."""
    crc32, seeds, clock = zlib.crc32, [], 1_798_924_968_123_456
    monkeypatch.setattr(zlib, "crc32", lambda data, seed: seeds.append(seed) or crc32(data, seed))
    sent = stamped(b'{"src":"0000","dst":"C","leader":"0000","type":"ok","MID":"m"}', clock)
    assert sent.startswith(b'{"clock":1798924968123456,"crc":"0813fbda",')
    assert stamp_of(sent) == clock
    stamp_of(json.dumps(json.loads(sent), sort_keys=True).encode())
    assert set(seeds) == {clock % 2**32}
