"""Deletion of the trails of a node's oldest incarnations, so that its trail does not grow with each restart."""

import json
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Final

from trail.parts import create, files_of

_FILE_BYTES_MIN: Final = 4096
"""The disk space that the smallest file takes. A node that keeps failing leaves many."""

NUMBERS_KEPT: Final = 1000
"""The incarnations up to this one leave an empty file: after a downgrade, 0.8.0 would take the lowest free number."""


def prune(directory: Path, node: str, bytes_max: int) -> None:
    """Keep the latest incarnations that fit into `bytes_max`, and at least one, whose number the next continues.

    Only trails of the level `events` count, and are deleted. Files that cannot be read or deleted stay.
    """
    total = 0
    with suppress(OSError):
        for incarnation, files in groupby(reversed(files_of(directory, node)), lambda each: each.incarnation):
            paths = [directory / each.name for each in files]  # the last part first, so that a crash leaves no gap
            with suppress(OSError, ValueError):
                if _has_only_events(paths[-1]):
                    is_latest = total == 0
                    total += sum(max(each.stat().st_size, _FILE_BYTES_MIN) for each in paths)
                    if total > bytes_max and not is_latest:
                        for each in paths:
                            each.unlink()
                        if incarnation <= NUMBERS_KEPT:
                            create(paths[-1]).close()


def _has_only_events(path: Path) -> bool:
    """Return True for the level `events`, and for an empty file, as a full disk leaves it."""
    with path.open("rb") as file:
        line = file.readline()
    return not line or (isinstance(opened := json.loads(line), dict) and opened.get("level") == "events")
