"""Estimate of the memory that a command needs for a large trail, checked before the command starts its work."""

import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from audit.reading.directory import KEPT_BYTES_MAX
from audit.reading.files import ReadError
from audit.reading.trails import Trails

_GB: Final = 1e9
_WARNING_BYTES: Final = 1_000_000_000
_PROGRAM_BYTES: Final = 100_000_000
_LIMIT: Final = Path("/sys/fs/cgroup/memory.max")
_USED: Final = Path("/sys/fs/cgroup/memory.current")


_MEMORY_PER_BYTE: Final = {"verify": 0.75, "state": 0.4, "diff": 0.4, "extract": 0.5, "page": 5.6}
"""Bytes of memory that each command needs per byte of trail, for actor state, logs and requests."""


def size_of(trails: Trails) -> int:
    """Return the total size of the trail files in bytes."""
    files = {file for trail in trails.nodes for file in trail.files}
    return sum((trails.directory / file).stat().st_size for file in files)


def check_memory(command: str, trails: Trails, *, part: float = 1.0) -> None:
    """Warn if `command` needs over 1 GB for the fraction `part` of the trails. Raises ReadError if less is free."""
    size = size_of(trails)
    needed = _PROGRAM_BYTES + _MEMORY_PER_BYTE[command] * size * part
    if size <= KEPT_BYTES_MAX or needed <= _WARNING_BYTES:
        return
    sentence = f"{command} needs about {needed / _GB:.1f} GB of memory for this trail of {size / _GB:.1f} GB"
    free = free_bytes()
    if free is not None and free < needed:
        raise ReadError(f"{sentence}, but only {free / _GB:.1f} GB are free.")
    sys.stderr.write(f"{sentence}.\n")


def free_bytes() -> int | None:
    """Return the memory available to this process in bytes, or None if the system does not report it."""
    found = []
    with suppress(OSError, ValueError, IndexError):
        found.append(1024 * int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]))
    with suppress(OSError, ValueError):  # the cgroup may have no limit
        found.append(int(_LIMIT.read_text()) - int(_USED.read_text()))
    return min(found, default=None)
