"""Deletion of the trails of a node's oldest incarnations, so that its trail does not grow with each restart."""

import json
from collections.abc import Iterator
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Final, NamedTuple

from trail.parts import create, files_of

_FILE_BYTES_MIN: Final = 4096
"""The disk space that the smallest file takes. A node that keeps failing leaves many."""

_LINE_BYTES_MAX: Final = 100_000


class _Trail(NamedTuple):
    """The files of one incarnation. Trails sort by age, which their numbers do not show: 0.8.0 reused free ones."""

    clock: int
    """The logical clock of its first record, or else that of the trail with the previous number. Unlike the wall
    clock and the files' times, it never goes back, and survives a copy.
    """
    incarnation: int
    paths: list[Path]


def prune(directory: Path, node: str, bytes_max: int) -> None:
    """Keep the latest incarnations that fit into `bytes_max`, and at least one, whose number the next continues.

    Only trails of the level `events` count, and are deleted. Files that cannot be read or deleted stay.
    """
    trails = sorted(_event_trails(directory, node), reverse=True)
    total, highest = 0, max((each.incarnation for each in trails), default=0)
    for _, incarnation, paths in trails:
        with suppress(OSError):
            is_latest = total == 0
            total += sum(max(each.stat().st_size, _FILE_BYTES_MIN) for each in paths)
            if total > bytes_max and not is_latest:
                for each in reversed(paths):  # so that a crash leaves no gap
                    each.unlink()
                if incarnation == highest:
                    create(paths[0]).close()


def _event_trails(directory: Path, node: str) -> Iterator[_Trail]:
    """Yield the trails of the level `events`, and the empty files that a full disk or `prune` has left."""
    clock = 0
    with suppress(OSError):
        for incarnation, files in groupby(files_of(directory, node), lambda each: each.incarnation):
            paths = [directory / each.name for each in files]
            with suppress(OSError, ValueError):
                with paths[0].open("rb") as file:
                    header, first = file.readline(_LINE_BYTES_MAX), file.readline(_LINE_BYTES_MAX)
                if not header or _field(header, "level") == "events":
                    clock = _clock_in(first) or clock
                    yield _Trail(clock, incarnation, paths)


def _clock_in(line: bytes) -> int | None:
    with suppress(ValueError):
        if isinstance(clock := _field(line, "clock"), int):
            return clock
    return None


def _field(line: bytes, name: str) -> object:
    return record.get(name) if isinstance(record := json.loads(line), dict) else None
