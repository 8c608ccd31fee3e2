"""The HyperLogLog data structure in Redis' two encodings, so that values can be exchanged with Redis.

An element's hash selects one of 16,384 registers, and gives a rank: the position of its lowest set bit. Each register
keeps the highest rank that it has seen, and the number of distinct elements is estimated from all registers.

A value is a header of 16 bytes (`HYLL`, the encoding, three unused bytes, a cached count) and the registers. The dense
encoding has six bits for each. The sparse one, for small sets, has opcodes for runs of equal registers:

| Bits | Run |
|---|---|
| `00nnnnnn` | n + 1 zeros |
| `01nnnnnn nnnnnnnn` | n + 1 zeros |
| `1vvvvvnn` | n + 1 registers with the rank v + 1 |
"""

import base64
import math
import re
import string
import struct
from bisect import bisect_right
from collections.abc import Iterable
from functools import cache
from itertools import accumulate
from typing import Final

from kvstore.execution.errors import CommandError
from kvstore.resp.text import INTEGER_MAX
from kvstore.work import WORK

_INDEX_BITS: Final = 14
_REGISTERS: Final = 1 << _INDEX_BITS
_RANK_BITS: Final = 64 - _INDEX_BITS
_HEADER_BYTES: Final = 16
_DENSE_BYTES: Final = _HEADER_BYTES + _REGISTERS * 6 // 8
_DENSE: Final = 0
_SPARSE: Final = 1
_STALE: Final = 0x80
"""The bit in the last byte of the header that marks the cached count as out of date."""
_SPARSE_BYTES_MAX: Final = 3000
"""Maximum length to which a sparse value grows; Redis' default for `hll-sparse-max-bytes`."""
_SPARSE_RANK_MAX: Final = 32
_OPCODE: Final = re.compile(rb"[\x40-\x7f].|.", re.DOTALL)
_EMPTY: Final = "HYLL\x01" + "\0" * 11 + "\x7f\xff"
_PASS_WORK: Final = 100
"""Units of work for one pass of built-in functions over all registers."""

# Base64 splits bytes into groups of six bits, as the dense encoding does, but starts at the other end.
_BASE64: Final = f"{string.ascii_uppercase}{string.ascii_lowercase}{string.digits}+/".encode()
_FROM_BASE64: Final = bytes.maketrans(_BASE64, bytes(range(64)))
_TO_BASE64: Final = bytes.maketrans(bytes(range(64)), _BASE64)

_INVALID: Final = "WRONGTYPE Key is not a valid HyperLogLog string value."
_CORRUPT: Final = "INVALIDOBJ Corrupted HLL object detected"


class HyperLogLog:
    """A decoded value, or an empty one for None. A string that is no HyperLogLog raises `CommandError`."""

    def __init__(self, text: str | None) -> None:
        data = (_EMPTY if text is None else text).encode("latin-1")
        if len(data) < _HEADER_BYTES or not data.startswith(b"HYLL") or data[4] not in {_DENSE, _SPARSE}:
            raise CommandError(_INVALID)
        self._header: Final = bytearray(data[:_HEADER_BYTES])
        self._body: _Runs | bytearray
        if data[4] == _SPARSE:
            self._body = _Runs(data[_HEADER_BYTES:])
        elif len(data) == _DENSE_BYTES:
            WORK.units += _PASS_WORK
            self._body = bytearray(base64.b64encode(data[_HEADER_BYTES:][::-1])[::-1].translate(_FROM_BASE64))
        else:
            raise CommandError(_INVALID)

    @property
    def is_dense(self) -> bool:
        """True if the value has the dense encoding."""
        return isinstance(self._body, bytearray)

    def registers(self) -> bytes:
        """Return the registers, one per byte."""
        return bytes(self._body) if isinstance(self._body, bytearray) else self._body.registers()

    def count(self) -> int:
        """Return the count that Redis has cached in the header if it is up to date, or else estimate it."""
        if self._header[-1] & _STALE:
            return estimate(self.registers())
        return int.from_bytes(self._header[8:], "little")

    def add(self, element: str) -> bool:
        """Add an element, and return True if a register changed."""
        hashed = _murmur_hash(element.encode("latin-1"))
        rest = hashed >> _INDEX_BITS | 1 << _RANK_BITS
        return self._raise(hashed % _REGISTERS, (rest & -rest).bit_length())

    def assign(self, registers: bytes, *, is_dense: bool) -> None:
        """Take over the registers of a union that includes this value."""
        if is_dense:
            self._body = bytearray(registers)
            return
        for found in re.finditer(rb"[^\0]", registers):
            WORK.units += 5
            self._raise(found.start(), found[0][0])

    def encode(self) -> str:
        """Return the string to store, with the cached count marked as out of date."""
        if isinstance(self._body, bytearray):
            self._header[4], body = _DENSE, base64.b64decode(self._body.translate(_TO_BASE64)[::-1])[::-1]
        else:
            body = self._body.encode()
        self._header[-1] |= _STALE
        return (self._header + body).decode("latin-1")

    def _raise(self, index: int, rank: int) -> bool:
        """Raise a register to `rank`, and return True if it was lower. Switch to the dense encoding if necessary."""
        if isinstance(self._body, _Runs):
            if self._body.get(index) >= rank:
                return False
            if self._body.try_set(index, rank):
                return True
            self._body = bytearray(self._body.registers())
        if self._body[index] >= rank:
            return False
        self._body[index] = rank
        return True


class _Runs:
    """The registers in the sparse encoding."""

    def __init__(self, body: bytes) -> None:
        if len(body) > 2 * _REGISTERS:
            raise CommandError(_CORRUPT)
        WORK.units += len(body) // 8
        self._size = _HEADER_BYTES + len(body)
        self._opcodes: Final[list[bytes]] = _OPCODE.findall(body)
        self._starts: Final = list(accumulate(map(_run_length, self._opcodes), initial=0))
        """The index of the first register of each run, and at the end the number of all registers."""

    def encode(self) -> bytes:
        return b"".join(self._opcodes)

    def registers(self) -> bytes:
        if self._starts[-1] != _REGISTERS:
            raise CommandError(_CORRUPT)
        WORK.units += len(self._opcodes) // 2
        return b"".join(bytes([_run_rank(opcode)]) * _run_length(opcode) for opcode in self._opcodes)

    def get(self, index: int) -> int:
        if index >= self._starts[-1]:
            raise CommandError(_CORRUPT)
        return _run_rank(self._opcodes[bisect_right(self._starts, index) - 1])

    def try_set(self, index: int, rank: int) -> bool:
        """Set a register by splitting its run. Return False, and change nothing, if that needs the dense encoding."""
        if rank > _SPARSE_RANK_MAX:
            return False
        at = bisect_right(self._starts, index) - 1
        old = self._opcodes[at]
        runs = (_run_rank(old), index - self._starts[at]), (rank, 1), (_run_rank(old), self._starts[at + 1] - index - 1)
        new = [_opcode(*run) for run in runs if run[1]]
        growth = sum(map(len, new)) - len(old)
        if growth > 0 and self._size + growth > _SPARSE_BYTES_MAX:
            return False
        self._replace(at, 1, new)
        self._join_runs(max(at - 1, 0))
        return True

    def _join_runs(self, at: int) -> None:
        """Join adjacent runs of equal rank. Like Redis, take five steps from `at`, so that the bytes are the same."""
        for _ in range(5):
            pair = self._opcodes[at : at + 2]
            if len(pair) < 2:
                return
            rank, length = _run_rank(pair[0]), sum(map(_run_length, pair))
            if rank and rank == _run_rank(pair[1]) and length <= 4:
                self._replace(at, 2, [_opcode(rank, length)])
            else:
                at += 1

    def _replace(self, at: int, count: int, new: list[bytes]) -> None:
        """Replace `count` opcodes by others that cover the same registers."""
        self._size += sum(map(len, new)) - sum(map(len, self._opcodes[at : at + count]))
        self._opcodes[at : at + count] = new
        self._starts[at : at + count] = accumulate(map(_run_length, new[:-1]), initial=self._starts[at])


def _opcode(rank: int, length: int) -> bytes:
    if rank:
        return bytes([0x80 | (rank - 1) << 2 | length - 1])
    return bytes([length - 1]) if length <= 64 else (0x4000 | length - 1).to_bytes(2)


def _run_rank(opcode: bytes) -> int:
    return (opcode[0] >> 2 & 0x1F) + 1 if opcode[0] & 0x80 else 0


@cache
def _run_length(opcode: bytes) -> int:
    return (opcode[0] & 0x03 if opcode[0] & 0x80 else int.from_bytes(opcode) & 0x3FFF) + 1


def union(all_registers: Iterable[bytes]) -> bytes:
    """Return the maximum of each register. All registers of a value are compared at once, as one large integer."""
    high_bits = int.from_bytes(b"\x80" * _REGISTERS)
    highest = 0
    for registers in all_registers:
        WORK.units += _PASS_WORK
        other = int.from_bytes(registers)
        is_kept = ((highest | high_bits) - other) & high_bits  # a byte keeps its high bit unless `other` is greater
        mask = is_kept - (is_kept >> 7)
        highest = highest & mask | other & ~mask
    return highest.to_bytes(_REGISTERS)


def estimate(registers: bytes) -> int:
    """Estimate the number of distinct elements, with the estimator of Otmar Ertl (arXiv:1702.01284) as in Redis."""
    WORK.units += 4 * _PASS_WORK
    total = _REGISTERS * _tau(1 - registers.count(_RANK_BITS + 1) / _REGISTERS)
    for rank in range(_RANK_BITS, 0, -1):
        total = (total + (registers.count(rank) if rank in registers else 0)) / 2
    total += _REGISTERS * _sigma(registers.count(0) / _REGISTERS)
    return min(round(0.5 / math.log(2) * _REGISTERS**2 / total), INTEGER_MAX) if total else INTEGER_MAX


def _sigma(share: float) -> float:
    """Return the estimator's correction for the share of registers that are zero."""
    if share == 1:
        return math.inf
    total, previous, weight = share, -1.0, 1.0
    while total != previous:
        share *= share
        previous, total = total, total + share * weight
        weight *= 2
    return total


def _tau(share: float) -> float:
    """Return the estimator's correction for the share of registers that are below the highest rank."""
    if share in {0, 1}:
        return 0.0
    total, previous, weight = 1 - share, -1.0, 1.0
    while total != previous:
        share = math.sqrt(share)
        weight /= 2
        previous, total = total, total - (1 - share) ** 2 * weight
    return total / 3


def _murmur_hash(data: bytes) -> int:
    """Return the MurmurHash64A of an element, with Redis' seed."""
    WORK.units += 2 + len(data) // 16
    factor, mask = 0xC6A4A7935BD1E995, 2**64 - 1
    whole = len(data) - len(data) % 8
    hashed = 0xADC83B19 ^ (len(data) * factor & mask)
    for (word,) in struct.iter_unpack("<Q", data[:whole]):
        mixed = word * factor & mask
        hashed = (hashed ^ (mixed ^ mixed >> 47) * factor) * factor & mask
    if whole < len(data):
        hashed = (hashed ^ int.from_bytes(data[whole:], "little")) * factor & mask
    hashed = (hashed ^ hashed >> 47) * factor & mask
    return hashed ^ hashed >> 47
