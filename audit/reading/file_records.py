"""Lazy access to the records of a replica's trail that is too large for memory."""

from bisect import bisect_right
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from audit.reading.lazy_records import LazyRecords
from audit.reading.lines import LineDecoder, LineState
from audit.reading.records import Located

BLOCK_RECORDS: Final = 1024
_BLOCK_BYTES: Final = 1_000_000
"""Maximum distance in bytes from the start of a block to its last record; `BLOCK_RECORDS` limits the record count."""

_BLOCKS_KEPT: Final = 4
"""Maximum number of cached blocks. The cache speeds up access to nearby records and backward scans."""


class _Block(NamedTuple):
    """The start of a run of consecutive records in one file: record position, byte offset and decoder state."""

    position: int
    file: str
    offset: int
    state: LineState


class FileRecords(LazyRecords):
    """A read-only sequence of a trail's records that holds only a few blocks in memory.

    It is built by calling `append` for each record, in order. Records written to the file later are not included.
    """

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._blocks: Final[list[_Block]] = []
        self._count = 0
        self._kept: Final[dict[int, list[Located]]] = {}

    @property
    def files(self) -> tuple[str, ...]:
        """The names of the files that contain the records."""
        return tuple(dict.fromkeys(block.file for block in self._blocks))

    def append(self, located: Located, offset: int, state: LineState) -> None:
        """Index the next record. Its line starts at byte `offset`, and `state` is the decoder's state before it."""
        if not self._blocks or self._is_full(self._blocks[-1], located.file, offset):
            self._blocks.append(_Block(self._count, located.file, offset, state))
        self._count += 1

    def _is_full(self, block: _Block, file: str, offset: int) -> bool:
        is_long = self._count - block.position == BLOCK_RECORDS or offset - block.offset > _BLOCK_BYTES
        return block.file != file or is_long

    def __len__(self) -> int:
        return self._count

    def _at(self, place: int) -> Located:
        number = bisect_right(self._blocks, place, key=lambda block: block.position) - 1
        return self._block(number)[place - self._blocks[number].position]

    def __reversed__(self) -> Iterator[Located]:
        for number in reversed(range(len(self._blocks))):
            yield from reversed(self._read(number))

    def _from(self, start: int) -> Iterator[Located]:
        if start >= self._count:
            return
        first = bisect_right(self._blocks, start, key=lambda block: block.position) - 1
        yield from self._block(first)[start - self._blocks[first].position :]
        for number in range(first + 1, len(self._blocks)):
            yield from self._read(number)

    def _block(self, number: int) -> list[Located]:
        """Return a block from the cache, reading it and evicting the oldest one if necessary."""
        if number not in self._kept:
            if len(self._kept) == _BLOCKS_KEPT:
                self._kept.pop(next(iter(self._kept)))
            self._kept[number] = self._read(number)
        return self._kept[number]

    def _read(self, number: int) -> list[Located]:
        """Read and decode a block from disk. Raises OSError if its file is no longer readable."""
        block = self._blocks[number]
        end = self._blocks[number + 1].position if number + 1 < len(self._blocks) else self._count
        lines, records = LineDecoder(block.file, block.state), list[Located]()
        with (self._directory / block.file).open("rb") as file:
            file.seek(block.offset)
            for line in file:
                record = lines.take(line.removesuffix(b"\n"))
                if record is not None:
                    position = block.position + len(records)
                    records.append(Located(record=record, file=block.file, line=lines.number, position=position))
                if block.position + len(records) == end:
                    break
        return records
