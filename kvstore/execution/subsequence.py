"""The longest common subsequence of two strings, for `LCS`.

The textbook table has a cell for each pair of prefixes, with the length of their longest common subsequence. Adjacent
cells differ by at most one, so a row fits into an integer with one bit per cell, and a few operations on that integer
compute the next row (the bit-vector algorithm of Crochemore, Iliopoulos, Pinzon and Reid).
"""

from typing import Final, NamedTuple

from kvstore.execution.errors import CommandError, LimitError
from util.work import WORK

LCS_BYTES_MAX: Final = 2**18
"""Maximum length of each string."""
LCS_CELLS_MAX: Final = 2**27
"""Maximum number of cells in the table, as in Redis."""

_CELLS_PER_UNIT: Final = 2048


class Run(NamedTuple):
    """A part of the subsequence that is contiguous in both strings, with its start in each."""

    first_start: int
    second_start: int
    length: int


def common_runs(first: str, second: str) -> list[Run]:
    """Return the runs of a longest common subsequence, last run first. Among several, choose as Redis does."""
    cells = (len(first) + 1) * (len(second) + 1)
    if cells > LCS_CELLS_MAX:
        raise CommandError("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
    if max(len(first), len(second)) > LCS_BYTES_MAX:
        raise LimitError(f"ERR string is too long for LCS (maximum {LCS_BYTES_MAX} bytes)")
    WORK.units += len(first) + len(second) + cells // _CELLS_PER_UNIT
    rows = _rows(first, second)
    runs = []
    row, column = len(first) - 1, len(second) - 1
    while row >= 0 and column >= 0:
        length = 0
        while length <= min(row, column) and first[row - length] == second[column - length]:
            length += 1
        if length:
            row, column = row - length, column - length
            runs.append(Run(row + 1, column + 1, length))
        elif rows[row][column // 8] >> column % 8 & 1:
            column -= 1
        else:
            row -= 1
    return runs


def _rows(first: str, second: str) -> list[bytes]:
    """Return a row for each character of `first`. A bit is set if its cell equals the cell to its left."""
    backwards = second.encode("latin-1")[::-1]
    positions = {character: _positions(backwards, ord(character)) for character in set(first) & set(second)}
    row = ones = (1 << len(second)) - 1
    rows = []
    for character in first:
        matches = row & positions.get(character, 0)
        row = ((row + matches) | (row - matches)) & ones
        rows.append(row.to_bytes(len(second) // 8 + 1, "little"))
    return rows


def _positions(data: bytes, byte: int) -> int:
    """Return an integer with a binary digit for each byte of `data`, which is 1 where it equals `byte`."""
    WORK.units += len(data) // 256
    return int(data.translate(b"0" * byte + b"1" + b"0" * (255 - byte)), 2)
