"""Creation and rotation of the files (parts) of one replica's trail.

A process never writes to a file that already exists. In every part after the first, `opened` repeats the `at` of the
previous record, and has the highest `clock` so far.
"""

import contextlib
import os
import time
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

from trail.errors import TrailError
from trail.failure_mark import mark_failure
from trail.format import TrailFile, trail_file
from trail.lines import LineEncoder
from trail.records import Line, Opening, Record, opened, timestamps
from trail.rotation import Rotation
from util.presence import matching
from util.wording import reason_of


class PartWriter:
    """The writer of `<node>.jsonl`, `<node>.part2.jsonl` and so on; each file starts with a header from `opening`.

    After a restart, the node writes `<node>.2.jsonl`, `<node>.2.part2.jsonl`. The constructor raises TrailError if it
    cannot create the first file; the methods raise OSError on a write error.
    """

    def __init__(
        self,
        directory: Path,
        opening: Opening,
        rotation: Rotation,
        clock: Callable[[], float] = time.monotonic,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self._directory: Final = directory
        self._opening: Final = opening
        self._rotation: Final = rotation
        self._now: Final = clock
        self._wall: Final = wall
        self._at = clock()
        self._clock = 0
        self._part = 1
        self._incarnation, self._file = _claim(directory, opening.node)
        self.path = self._last_created = self._path(1)
        self._lines = LineEncoder()
        self._begin()

    def write(self, records: list[Record]) -> None:
        """Write records as complete lines, and flush them to the operating system."""
        for record in records:
            if self._bytes >= self._rotation.part_bytes:
                self._rotate()
            self._add(record)
        self._flush()

    def close(self) -> None:
        """Flush the buffered lines and close the file."""
        self._flush()
        self._file.close()

    def abandon(self) -> None:
        """Discard the buffered lines and close the file, ignoring errors."""
        self._pending.clear()
        with contextlib.suppress(OSError):
            self._file.close()

    def mark_failure(self, reason: str) -> None:
        """End the abandoned trail with the event `trail.failed`, if the disk allows that."""
        mark_failure(self._last_created, reason)

    def _begin(self) -> None:
        """Start a part with its header, which takes the last record's time so it is never after a queued record."""
        before = self._lines.checksum if self._part > 1 else ""
        self._lines = LineEncoder()
        self._pending: list[bytes] = []
        self._bytes = 0
        self._add(
            opened(
                self._opening,
                at=self._at,
                clock=self._clock,
                wall=self._wall() - (self._now() - self._at),
                incarnation=self._incarnation,
                part=self._part,
                before=before,
            )
        )

    def _add(self, record: Line) -> None:
        line = self._lines.line(record)
        self._pending.append(line)
        self._bytes += len(line)
        self._last = record

    def _flush(self) -> None:
        self._file.write(b"".join(self._pending))
        self._pending.clear()
        self._file.flush()

    def _rotate(self) -> None:
        self.close()
        self._at, clock = timestamps(self._last)
        self._clock = max(self._clock, clock)
        self._part += 1
        oldest = self._part - self._rotation.parts_max + 1
        if self._rotation.parts_max and oldest > 1:
            self._path(oldest).unlink(missing_ok=True)
        self.path = self._path(self._part)
        self._file = create(self.path)
        self._last_created = self.path
        self._begin()

    def _path(self, part: int) -> Path:
        return self._directory / TrailFile(node=self._opening.node, incarnation=self._incarnation, part=part).name


def create(path: Path) -> BinaryIO:
    """Create a private file, because a trail holds values and passwords; raises FileExistsError."""
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")


def files_of(directory: Path, node: str) -> list[TrailFile]:
    """Return a node's trail files, in the order in which they were written."""
    return sorted(filter(None, (trail_file(each.name) for each in matching(directory, f"{node}.*"))))


def _claim(directory: Path, node: str) -> tuple[int, BinaryIO]:
    """Create the first file of the node's next incarnation; return its number and the file."""
    try:
        directory.mkdir(0o700, parents=True, exist_ok=True)
    except FileExistsError as error:
        raise TrailError(f"Cannot write the audit trail to {directory}: not a directory.") from error
    except OSError as error:
        raise _unwritable(directory, error) from error
    try:
        latest = max((each.incarnation for each in files_of(directory, node)), default=0)
        for incarnation in count(latest + 1):
            with contextlib.suppress(FileExistsError):
                return incarnation, create(directory / TrailFile(node=node, incarnation=incarnation, part=1).name)
    except OSError as error:
        raise _unwritable(directory, error) from error
    raise AssertionError("unreachable: the search for an unused file name ended")


def _unwritable(directory: Path, error: OSError) -> TrailError:
    return TrailError(f"Cannot write the audit trail to {directory}: {reason_of(error)}.")
