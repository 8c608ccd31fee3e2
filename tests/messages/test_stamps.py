"""The stamp: the sender's logical clock as the first JSON member of a datagram, which readers may ignore."""

import json
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from messages.codec import DATAGRAM_BYTES_MAX, Rejection, decode, encode, stamp_of, stamped
from messages.framing import ENVELOPE_BYTES, UDP
from messages.ids import NOBODY, ClientId, LogIndex, RequestId
from messages.wire import Inbound, Outbound, Put
from tests.messages.datagrams import append_of, large_entry, written
from tests.messages.strategies import INBOUND_TYPES, POSSIBLE

LARGEST = 10**16 - 1
"""The largest stamp that the codec accepts."""

stamps = st.integers(0, LARGEST)
messages: st.SearchStrategy[Inbound | Outbound] = st.one_of([POSSIBLE[kind] for kind in INBOUND_TYPES])


@given(messages, stamps)
def test_datagram_logical_timestamp_is_readable_and_does_not_change_the_message(
    message: Inbound | Outbound, stamp: int
) -> None:
    datagram = written(message)
    assert stamp_of(stamped(datagram, stamp)) == stamp
    assert decode(stamped(datagram, stamp)) == message


@given(messages, stamps)
def test_logical_timestamp_of_a_datagram_is_one_additional_json_member_in_first_position(
    message: Inbound | Outbound, stamp: int
) -> None:
    plain = json.loads(written(message))
    with_stamp = json.loads(stamped(written(message), stamp))
    assert with_stamp == {"clock": stamp, "crc": with_stamp["crc"], **plain}
    assert next(iter(with_stamp)) == "clock"


@given(messages, st.integers(1, LARGEST), st.randoms(use_true_random=False))
def test_bit_flips_that_change_a_message_invalidate_its_logical_timestamp(
    message: Inbound | Outbound, stamp: int, random: Random
) -> None:
    """The exception is the name of an optional member whose value equals its default."""
    datagram = bytearray(stamped(written(message), stamp))
    for _ in range(random.randint(1, 3)):
        datagram[random.randrange(len(datagram))] ^= 1 << random.randrange(8)
    says_the_same = decode(bytes(datagram)) == message
    assert stamp_of(bytes(datagram)) in ({0, stamp} if says_the_same else {0})


def test_damaged_field_name_that_changes_the_message_invalidates_its_logical_timestamp() -> None:
    """Readers ignore unknown members, so a damaged name may leave a different valid message."""
    for since, read in ((LogIndex(5), 0), (None, 7)):
        put = Put(src=ClientId("0100"), dst=NOBODY, leader=NOBODY, MID=RequestId("m"), key="k", value="v", since=since)
        assert stamp_of(stamped(written(put), 7).replace(b'"since"', b'"rince"')) == read


@given(messages, st.integers(1, LARGEST), st.booleans(), st.booleans())
def test_logical_timestamp_stays_valid_when_the_network_reencodes_the_json(
    message: Inbound | Outbound, stamp: int, in_order: bool, in_ascii: bool
) -> None:
    said = json.loads(stamped(written(message), stamp))
    anew = json.dumps(said, sort_keys=in_order, ensure_ascii=in_ascii, indent=1).encode()
    assert stamp_of(anew) == stamp
    assert stamp_of(anew.replace(b'"dst": "', b'"dst": "X', 1)) == 0


@given(messages, st.integers(1, LARGEST))
def test_truncated_datagram_has_no_valid_logical_timestamp(message: Inbound | Outbound, stamp: int) -> None:
    datagram = stamped(written(message), stamp)
    assert all(stamp_of(datagram[:length]) == 0 for length in range(len(datagram)))


@given(messages)
def test_datagram_without_a_timestamp_has_the_logical_time_zero(message: Inbound | Outbound) -> None:
    assert stamp_of(written(message)) == 0


@pytest.mark.parametrize(
    "datagram",
    [
        b"",
        b"{}",
        b'{"clock":',
        b'{"clock":,"src":"0001"}',
        b'{"clock":-5,"src":"0001"}',
        b'{"clock":5.0,"src":"0001"}',
        b'{"clock":5e9,"src":"0001"}',
        b'{"clock":"5","src":"0001"}',
        b'{"clock":[5],"src":"0001"}',
        b'{"clock":{"0001":5},"src":"0001"}',
        b'{"clock":null,"src":"0001"}',
        b'{"clock": 5,"src":"0001"}',
        b' {"clock":5,"src":"0001"}',
        b'{"clock":\xd9\xa5,"src":"0001"}',
        b'{"clock":\xff,"src":"0001"}',
        b'{"clock":10000000000000000,"src":"0001"}',
        b'{"clock":' + b"9" * 60_000 + b',"src":"0001"}',
        b'{"clock":' + b"9" * 60_000,
        b'{"src":"0001","clock":5,"dst":"0002"}',
        b'{"src":"0001","dst":"0002","clock":5}',
        b'[{"clock":5,"src":"0001"}]',
    ],
)
def test_malformed_logical_timestamp_is_read_as_zero(datagram: bytes) -> None:
    assert stamp_of(datagram) == 0


@given(st.one_of(st.binary(), st.binary().map(lambda tail: b'{"clock":' + tail)))
def test_logical_timestamp_of_any_datagram_is_a_number_within_bounds(datagram: bytes) -> None:
    assert 0 <= stamp_of(datagram) <= LARGEST


@pytest.mark.parametrize("clock", [b"-1", b"1e400", b'"x"', b"[[]]", b'{"a":1}', b"null", b"9" * 400])
def test_invalid_clock_field_does_not_make_a_message_undecodable(clock: bytes) -> None:
    datagram = b'{"src":"0002","dst":"0001","leader":"FFFF","type":"leader_check","term":3}'
    strange = b'{"clock":' + clock + b"," + datagram[1:]
    assert decode(strange) == decode(datagram)
    assert not isinstance(decode(strange), Rejection)


def test_largest_entry_fits_into_a_datagram_with_the_largest_numbers_and_the_largest_timestamp() -> None:
    entry = large_entry(UDP.entry_bytes_max)
    assert len(stamped(encode(append_of((entry,))), LARGEST)) <= DATAGRAM_BYTES_MAX


def test_reserved_envelope_size_includes_the_logical_timestamp() -> None:
    assert len(stamped(encode(append_of(())), LARGEST)) <= ENVELOPE_BYTES


def test_datagram_checksum_also_covers_the_logical_clock() -> None:
    datagram = stamped(b'{"src":"0001","dst":"0002","leader":"FFFF","type":"hello"}', 5)
    assert stamp_of(datagram) == 5
    assert stamp_of(datagram.replace(b'"clock":5', b'"clock":6')) == 0
