"""The time at which a run began. Its last write does not tell, because a leftover replica never stops writing."""

from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import listing
from trail.format import VIRTUAL
from trail.network.events import FILE
from util.presence import is_file

_HEADER_BYTES_MAX: Final = 65_536


class _Header(msgspec.Struct):
    """The first line of a replica's or the network's trail. In virtual time, the network's has no date."""

    wall: float
    version: str = ""


def began_at(directory: Path) -> float:
    """Return the Unix time of a run's start. Without a network trail, it begins anew once all replicas restart."""
    files = sorted(listing(directory).files, key=lambda file: (file.incarnation, -file.part))
    paths = {file.node: directory / file.name for file in files}.values()
    return min((_opened_at(path) for path in (*paths, directory / FILE) if is_file(path)), default=0.0)


def _opened_at(path: Path) -> float:
    """Return the date in a file's header, or the time of its last write if it has no real date before that."""
    written_at = path.stat().st_mtime
    with suppress(OSError, ValueError, RecursionError, msgspec.DecodeError), path.open("rb") as file:
        header = msgspec.json.decode(file.readline(_HEADER_BYTES_MAX), type=_Header)
        if header.version != VIRTUAL and 0 < header.wall < written_at:
            return header.wall
    return written_at
