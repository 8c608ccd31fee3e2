"""Redis' compact encodings of small collections, each stored as one string: listpack, ziplist and intset."""

import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from kvstore.rdb.primitives import RdbError, Source

AMBIGUOUS_LENGTHS: Final = (2**14 - 6, 2**21 - 6)
"""The lengths of the strings on whose listpack encoding servers disagree.

Older ones pad the size after such a string with a zero byte; Redis 8.8 and Valkey 9.1 do not. Neither reads the other.
"""

_END: Final = 0xFF
_UNKNOWN_COUNT: Final = 0xFFFF
_LISTPACK_WIDTHS: Final = {0xF1: 2, 0xF2: 3, 0xF3: 4, 0xF4: 8}
_ZIPLIST_WIDTHS: Final = {0xFE: 1, 0xC0: 2, 0xF0: 3, 0xD0: 4, 0xE0: 8}
"""The width in bytes of an integer element, by its first byte."""
_INTSET_FORMATS: Final = {2: "<h", 4: "<i", 8: "<q"}


def read_listpack(source: Source) -> Iterator[str]:
    """Read a listpack, the encoding of Redis 7 and of all streams, and yield its elements."""
    return _elements(source, "listpack", 6, _listpack_element)


def read_ziplist(source: Source) -> Iterator[str]:
    """Read a ziplist, the encoding up to Redis 6, and yield its elements."""
    return _elements(source, "ziplist", 10, _ziplist_element)


def read_intset(source: Source) -> Iterator[str]:
    """Read a packed set of integers, and yield its members."""
    offset, data = source.offset, source.blob()
    if source.skipped_bytes:
        return iter(())
    width, count = int.from_bytes(data[:4], "little"), int.from_bytes(data[4:8], "little")
    if width not in _INTSET_FORMATS or len(data) != 8 + width * count:
        raise RdbError("invalid intset", offset)
    return (str(number) for (number,) in struct.iter_unpack(_INTSET_FORMATS[width], data[8:]))


def _elements(source: Source, name: str, at: int, element: Callable[[bytes, int], tuple[str, int]]) -> Iterator[str]:
    """Yield the elements after a header of `at` bytes, which begins with the total size and ends with their number."""
    offset, data = source.offset, source.blob()
    if source.skipped_bytes:
        return
    if len(data) <= at or int.from_bytes(data[:4], "little") != len(data) or data[-1] != _END:
        raise RdbError(f"invalid {name}", offset)
    expected, count, end = int.from_bytes(data[at - 2 : at], "little"), 0, len(data) - 1
    while at < end:
        try:
            text, at = element(data, at)
        except IndexError, KeyError:
            raise RdbError(f"invalid element in the {name}", offset) from None
        if at > end:
            raise RdbError(f"an element exceeds the {name}", offset)
        count += 1
        yield text
    if expected not in (count, _UNKNOWN_COUNT):
        raise RdbError(f"wrong number of elements in the {name}", offset)


def _listpack_element(data: bytes, at: int) -> tuple[str, int]:
    """Return the element at `at`, and the position of the next. Each ends with its own size, for reading backwards."""
    first = data[at]
    if first < 0x80:
        return str(first), at + 2
    if first < 0xC0:
        start, length = at + 1, first & 0x3F
    elif first < 0xE0:
        number = (first & 0x1F) << 8 | data[at + 1]
        return str(number - (number >> 12 << 13)), at + 3
    elif first < 0xF0:
        start, length = at + 2, (first & 0x0F) << 8 | data[at + 1]
    elif first == 0xF0:
        start, length = at + 5, int.from_bytes(data[at + 1 : at + 5], "little")
    else:
        end = at + 1 + _LISTPACK_WIDTHS[first]
        return str(int.from_bytes(data[at + 1 : end], "little", signed=True)), end + 1
    end = start + length
    is_padded = length in AMBIGUOUS_LENGTHS and data[end] == 0
    return data[start:end].decode("latin-1"), end + _size_width(end - at) + is_padded


def _size_width(size: int) -> int:
    """Return the number of bytes that an element's size needs, at seven bits each."""
    return (size.bit_length() + 6) // 7


def _ziplist_element(data: bytes, at: int) -> tuple[str, int]:
    """Return the element at `at`, and the position of the next. Each begins with the size of the previous one."""
    at += 5 if data[at] == 0xFE else 1
    first = data[at]
    if first < 0x40:
        start, length = at + 1, first
    elif first < 0x80:
        start, length = at + 2, (first & 0x3F) << 8 | data[at + 1]
    elif first < 0xC0:
        start, length = at + 5, int.from_bytes(data[at + 1 : at + 5], "big")
    elif 0xF1 <= first <= 0xFD:
        return str(first - 0xF1), at + 1
    else:
        end = at + 1 + _ZIPLIST_WIDTHS[first]
        return str(int.from_bytes(data[at + 1 : end], "little", signed=True)), end
    return data[start : start + length].decode("latin-1"), start + length


def encode_listpack(elements: Sequence[str | int], *, pads: bool) -> bytes:
    """Encode strings and signed 64-bit integers as a listpack. `pads` concerns only `AMBIGUOUS_LENGTHS`."""
    body = b"".join([_encode_element(element, pads=pads) for element in elements])
    return struct.pack("<IH", len(body) + 7, min(len(elements), _UNKNOWN_COUNT)) + body + bytes((_END,))


def _encode_element(element: str | int, *, pads: bool) -> bytes:
    if isinstance(element, int):
        data = bytes((element,)) if 0 <= element < 0x80 else struct.pack("<Bq", 0xF4, element)
        return data + bytes((len(data),))
    head = bytes((0x80 | len(element),)) if len(element) < 0x40 else struct.pack("<BI", 0xF0, len(element))
    size = len(head) + len(element)
    width = _size_width(size) + (pads and len(element) in AMBIGUOUS_LENGTHS)
    first, *others = (size >> 7 * place & 0x7F for place in reversed(range(width)))
    return head + element.encode("latin-1") + bytes((first, *(0x80 | digit for digit in others)))
