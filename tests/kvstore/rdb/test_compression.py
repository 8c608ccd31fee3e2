"""The LZF decoder in Python gives the same results as the one in C."""

import sys
import tracemalloc

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.rdb import compression
from kvstore.rdb.compression import decode_in_python, decompress
from tests.sizes import sized

LITERALS = st.binary(min_size=1, max_size=32).map(lambda data: bytes([len(data) - 1]) + data)
COUNTS, DISTANCES = st.integers(3, 264), st.integers(1, 40) | st.integers(1, 8192)


def reference(count: int, distance: int) -> bytes:
    length, (high, low) = count - 2, divmod(distance - 1, 256)
    return bytes([length << 5 | high, low] if length < 7 else [7 << 5 | high, length - 7, low])


@pytest.fixture(scope="module", autouse=True)
def _without_the_c_extension():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(compression, "_decode", decode_in_python)
        yield


@settings(max_examples=sized(500))
@given(LITERALS, st.lists(LITERALS | st.tuples(COUNTS, DISTANCES), max_size=60))
def test_python_decoder_copies_as_if_byte_by_byte(first, tokens):
    data, expected = first, bytearray(first[1:])
    for token in tokens:
        if isinstance(token, bytes):
            data += token
            expected += token[1:]
        else:
            count, distance = token[0], min(token[1], len(expected))
            data += reference(count, distance)
            for _ in range(count):
                expected.append(expected[-distance])
    assert decompress(data, len(expected)) == expected
    assert decompress(data, len(expected) - 1) is decompress(data, len(expected) + 1) is None


def test_python_decoder_reaches_the_greatest_distance():
    text = bytes(range(256)) * 16 + bytes(4096)
    data = b"".join(b"\x1f" + text[at : at + 32] for at in range(0, len(text), 32))
    assert decompress(data + reference(264, 8192), len(text) + 264) == text + text[:264]


@pytest.mark.parametrize("data", [b"\x02ab", b"\0a\x20", b"\0a\xe0", b"\0a\xe0\0", b"\0a\x20\x01", b"\x20\0"])
def test_python_decoder_refuses_truncated_data_and_a_reference_before_the_start(data):
    assert [decompress(data, length) for length in range(1, 20)] == [None] * 19


def test_python_decoder_stops_at_the_declared_length():
    data = b"\0a" + reference(264, 1) * 100_000
    tracemalloc.start()
    try:
        assert decompress(data, 1000) is None
        assert tracemalloc.get_traced_memory()[1] < len(data)
    finally:
        tracemalloc.stop()


@pytest.mark.skipif(sys.version_info >= (3, 15), reason="python-neo-lzf has no wheel for this Python")
@settings(max_examples=sized(1000))
@given(st.lists(st.sampled_from([b"a", b"typed", b"raft" * 80]) | st.binary(), min_size=1), st.data())
def test_python_decoder_agrees_with_the_c_extension_also_on_damaged_data(words, draws):
    lzf = pytest.importorskip("lzf")
    text = b"-".join(words) + b"."
    data = bytearray(lzf.compress(text, 2 * len(text) + 16))
    assert decompress(bytes(data), len(text)) == text
    data[draws.draw(st.integers(0, len(data) - 1))] = draws.draw(st.integers(0, 255))
    damaged = bytes(data[: draws.draw(st.just(len(data)) | st.integers(1, len(data)))])

    def outcome(decode):
        try:
            return decode(damaged, 2 * len(text))
        except ValueError:
            return None

    assert outcome(decode_in_python) == outcome(lzf.decompress)
