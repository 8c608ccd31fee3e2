"""Decompression of LZF, in which Redis stores longer strings.

The C code of `python-neo-lzf` is used where it is installed. That package has no wheels for Python 3.15 and later, so
there is a decoder in Python too. Both accept the same input, as the nodes of a cluster may run on different Pythons.
The one in Python is about 17 times slower, and doubles the time of an import, so it cannot be the only one.
"""

from collections.abc import Callable
from typing import Final

_LITERAL_MAX: Final = 31
"""The highest control byte that precedes literal bytes. A higher one begins a reference to earlier output."""
_LONG_REFERENCE: Final = 7
"""The length field of a reference whose next byte adds to the length."""


def decompress(data: bytes, length: int) -> bytes | None:
    """Return the `length` bytes that `data` encodes, or None if it is invalid or encodes another number of bytes."""
    try:
        output = _decode(data, length)
    except ValueError:
        return None
    return output if output is not None and len(output) == length else None


def decode_in_python(data: bytes, length_max: int) -> bytes | None:
    """Decode as `lzf.decompress` does: return None for over `length_max` bytes, and raise ValueError if invalid."""
    output = bytearray()
    at, end, written = 0, len(data), 0
    try:
        while at < end and written <= length_max:
            control = data[at]
            if control <= _LITERAL_MAX:
                start, at = at + 1, at + control + 2
                output += data[start:at]
                written += control + 1
                continue
            count = control >> 5
            if count == _LONG_REFERENCE:
                at += 1
                count += data[at]
            count += 2
            distance = ((control & 31) << 8) + data[at + 1] + 1
            at += 2
            if (start := written - distance) < 0:
                raise ValueError("a reference points before the start of the output")
            if count <= distance:
                output += output[start : start + count]
            else:  # the reference overlaps its own output, which repeats
                output += (output[start:] * (count // distance + 1))[:count]
            written += count
    except IndexError:
        raise ValueError("the data ends inside a reference") from None
    if at > end:
        raise ValueError("the data ends inside a literal")
    return bytes(output) if written <= length_max else None


def _fastest_decoder() -> Callable[[bytes, int], bytes | None]:
    try:
        import lzf  # noqa: PLC0415  # it is optional
    except ImportError:
        return decode_in_python
    return lzf.decompress


_decode: Final = _fastest_decoder()
