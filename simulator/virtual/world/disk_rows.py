"""Rows of a simulated disk, with checksums over content and location, and the injection of corruption into them."""

import zlib
from collections.abc import Iterator
from typing import Final, Literal, NamedTuple, TypeAlias

Kind: TypeAlias = Literal["state", "entry", "record"]


class Row(NamedTuple):
    """A disk location: the row of term and vote, a log entry (by index), or a snapshot record (by name)."""

    kind: Kind
    at: int | str = ""

    def __str__(self) -> str:
        """Describe the row for error messages."""
        match self.kind:
            case "state":
                return "the row of the term and the vote"
            case "entry":
                return f"the entry at {self.at}"
            case "record":
                return f"the record {self.at}"


STATE: Final = Row("state")


class Written(NamedTuple):
    """The stored content of a row and its stored checksum."""

    content: bytes
    checksum: int


def written(row: Row, content: bytes) -> Written:
    """Return the content and checksum that a correct write of `content` to `row` stores."""
    return Written(content, _checksum(row, content))


def _checksum(row: Row, content: bytes) -> int:
    """Compute a checksum that includes the row's location, so that misdirected writes are detected too."""
    return zlib.crc32(f"{row.kind} {row.at}\n".encode() + content)


class Damage:
    """The corrupted rows of a disk, with the content and checksum that they now hold.

    All other rows are intact, so no checksum is computed for them. Overwriting a row clears its corruption.
    """

    def __init__(self) -> None:
        self._rows: Final[dict[Row, Written]] = {}

    def __bool__(self) -> bool:
        """Return True if any row is corrupted."""
        return bool(self._rows)

    def flip(self, row: Row, content: bytes, drawn: float) -> None:
        """Flip one bit of a row's content, selected by the random number `drawn` in [0, 1).

        If the content is empty, a bit of the checksum is flipped instead.
        """
        checksum = _checksum(row, content)
        if not content:
            self._rows[row] = Written(content, checksum ^ 1 << int(drawn * 32))
            return
        bit = int(drawn * len(content) * 8)
        flipped = bytearray(content)
        flipped[bit // 8] ^= 1 << bit % 8
        self._rows[row] = Written(bytes(flipped), checksum)

    def misdirect(self, row: Row, other: Row, content: bytes) -> None:
        """Overwrite `row` with the content and checksum of the row `other`."""
        self._rows[row] = written(other, content)

    def rewritten(self, row: Row) -> None:
        """Clear the corruption of a row that has been overwritten."""
        self._rows.pop(row, None)

    def forget(self, kind: Kind) -> None:
        """Clear the corruption of all rows of this kind, because they were deleted."""
        for row in [row for row in self._rows if row.kind == kind]:
            del self._rows[row]

    def keep_entries(self, first: int, last: int) -> None:
        """Forget the injected damage of deleted log entries: those outside the index range `first` to `last`."""
        for row in [row for row in self._rows if isinstance(row.at, int) and not first <= row.at <= last]:
            del self._rows[row]

    def found(self) -> Iterator[Row]:
        """Yield the rows whose checksum does not match their content, in the order in which they were corrupted."""
        return (row for row in self._rows if not self.is_sound(row))

    def is_sound(self, row: Row) -> bool:
        """Return True if the row's checksum matches its content."""
        found = self._rows.get(row)
        return found is None or found.checksum == _checksum(row, found.content)
