"""Incremental reading of trails that are still being written, like `tail -f`."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from audit.reading.files import ReadError, TrailFile, listing
from audit.reading.lines import LineDecoder
from audit.reading.problems import Problem
from audit.reading.records import Located
from util.wording import reason_of


@dataclass(slots=True, kw_only=True)
class _Place:
    """The read position in one file; `rest` buffers an incomplete last line."""

    lines: LineDecoder
    offset: int = 0
    rest: bytes = b""


@dataclass(slots=True, kw_only=True)
class _Counter:
    """The number of records read so far from one incarnation."""

    records: int = field(default=0)


class Follower:
    """Poller of a trail directory that picks up new lines, new parts and the trails of replicas that started late."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._places: Final[dict[TrailFile, _Place]] = {}
        self._counters: Final[dict[tuple[str, int], _Counter]] = {}

    @property
    def problems(self) -> tuple[Problem, ...]:
        """The problems found so far: undecodable lines and checksum mismatches."""
        return tuple(problem for place in self._places.values() for problem in place.lines.problems)

    def poll(self) -> list[Located]:
        """Return the records written since the last call, in order per replica. Raises ReadError if the directory is
        gone.

        A replica starts a new part only after completing the previous one, so reading files in listing order is safe.
        """
        return [located for file in listing(self._directory).files for located in self._new_records(file)]

    def _new_records(self, file: TrailFile) -> list[Located]:
        place = self._places.setdefault(file, _Place(lines=LineDecoder(file.name)))
        new = self._new_bytes(file, place.offset)
        place.offset += len(new)
        *lines, place.rest = (place.rest + new).split(b"\n")
        counter = self._counters.setdefault((file.node, file.incarnation), _Counter())
        return [located for line in lines if (located := _located(place.lines, line, counter)) is not None]

    def _new_bytes(self, file: TrailFile, offset: int) -> bytes:
        try:
            with (self._directory / file.name).open("rb") as opened:
                opened.seek(offset)
                return opened.read()
        except OSError as error:
            raise ReadError(f"{self._directory / file.name} cannot be read: {reason_of(error)}.") from None


def _located(lines: LineDecoder, line: bytes, counter: _Counter) -> Located | None:
    record = lines.take(line)
    if record is None:
        return None
    located = Located(record=record, file=lines.file, line=lines.number, position=counter.records)
    counter.records += 1
    return located
