"""The `state` row in the raw pages of a database, which SQLite may be unable to open.

The format is described at https://www.sqlite.org/fileformat2.html#record_format.
"""

from contextlib import suppress
from typing import Any, Final

from storage.database.rows import State, state_from
from storage.database.wal import row_in
from storage.schema import PAGE_BYTES

_INTEGER_BYTES: Final = (0, 1, 2, 3, 4, 6, 8)
_CONSTANTS: Final = {0: None, 8: 0, 9: 1}
_FIRST_STRING: Final = 12
_MORE: Final = 0x80


def state_in(pages: bytes) -> State | None:
    """Return the `state` row if one of these pages has it with a matching checksum."""
    for start in range(0, len(pages), PAGE_BYTES):
        with suppress(IndexError, ValueError):  # any other row, or a damaged one
            if (state := state_from(_values(row_in(pages[start : start + PAGE_BYTES]))[1:])) is not None:
                return state
    return None


def _values(row: bytes) -> Any:  # noqa: ANN401  # as from `sqlite3`; `state_from` verifies them
    """Decode a row whose header has less than 128 bytes."""
    values: list[int | bytes | None] = []
    offset, kind = row[0], 0
    for byte in row[1:offset]:
        kind = kind * _MORE + byte % _MORE
        if byte >= _MORE:
            continue
        if kind in _CONSTANTS:
            values.append(_CONSTANTS[kind])
        else:
            size = (kind - _FIRST_STRING) // 2 if kind >= _FIRST_STRING else _INTEGER_BYTES[kind]
            data, offset = row[offset : offset + size], offset + size
            values.append(data if kind >= _FIRST_STRING else int.from_bytes(data, "big", signed=True))
        kind = 0
    return tuple(values)
