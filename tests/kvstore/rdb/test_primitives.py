"""Lengths, strings, checksums and payload footers of the RDB format."""

import io

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvstore.rdb import primitives
from kvstore.rdb.primitives import RdbError, Source, crc64, encode_length, encode_string, open_payload, seal_payload

REDIS_DUMP_OF_10 = "\x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n"


def bytewise(data: bytes) -> Source:
    file = io.BytesIO(data)
    return Source(read=lambda _: file.read(1))


@given(st.integers(0, 2**64 - 1), st.binary(max_size=100))
def test_rdb_lengths_and_strings_are_read_back_however_the_input_is_split(number, data):
    encoded = encode_length(number) + encode_string(data.decode("latin-1"))
    for source in (Source(encoded), bytewise(encoded)):
        assert (source.length(), source.blob(), source.is_at_end()) == (number, data, True)
        assert (source.offset, source.checksum()) == (len(encoded), crc64(encoded))


@pytest.mark.parametrize(
    ("encoded", "text"),
    [
        (b"\xc0\xff", "-1"),
        (b"\xc1\x39\x30", "12345"),
        (b"\xc2\0\0\0\x80", "-2147483648"),
        (b"\xc3\x05\x14\0a\xe0\x0a\0", "a" * 20),
    ],
)
def test_rdb_integers_and_compressed_strings_are_read_as_strings(encoded, text):
    assert Source(encoded).string() == text


@pytest.mark.parametrize(
    ("encoded", "message"),
    [
        (b"", "unexpected end at offset 0"),
        (b"\x81" + b"\xff" * 8, f"unexpected end: {2**64 - 1} more bytes are needed at offset 9"),
        (b"\xc4", "invalid length encoding 0xc4 at offset 1"),
        (b"\xc3\x01\x80\xff\xff\xff\xffa", "1 compressed bytes cannot hold 4294967295 bytes at offset 7"),
        (b"\xc3\x03\x14\xff\xff\xff", "invalid compressed string at offset 3"),
        (b"\xc3\x02\x14\0a", "invalid compressed string at offset 3"),
    ],
)
def test_invalid_rdb_primitive_is_reported_with_its_offset(encoded, message):
    with pytest.raises(RdbError) as raised:
        Source(encoded).string()
    assert str(raised.value) == message


def test_rdb_string_that_is_too_long_is_skipped(monkeypatch):
    monkeypatch.setattr(primitives, "STRING_BYTES_MAX", 99)
    source = bytewise(encode_string("x" * 100) + encode_string("next"))
    assert (source.string(), source.skipped_bytes, source.string()) == ("", 100, "next")


def test_dump_payload_has_the_same_footer_as_in_redis():
    assert seal_payload(b"\x00\xc0\n", 9) == REDIS_DUMP_OF_10
    source, version = open_payload(REDIS_DUMP_OF_10)
    assert (source.byte(), source.string(), source.is_at_end(), version) == (0, "10", True, 9)


@pytest.mark.parametrize("payload", ["", "\0" * 9, "\x01" + REDIS_DUMP_OF_10[1:], seal_payload(b"\0\0", 79)])
def test_dump_payload_with_a_wrong_checksum_or_version_is_rejected(payload):
    assert open_payload(payload) is None
