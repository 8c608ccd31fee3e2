"""Reading the database of a replica that keeps all others out of it: in a copy of what it is at one moment."""

import shutil
import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Final

from storage.schema import DATABASE, WAL

_LOOKS: Final = 20
_HEADER_BYTES: Final = 32
"""Of the write-ahead log; it changes whenever that is begun anew."""


def copied(directory: Path) -> sqlite3.Connection:
    """Connect to a copy in memory, with text as bytes; raises sqlite3.Error or OSError.

    Pages that change while we copy the database come from the write-ahead log, and the copy of that, made later, has
    them, too: unless it was begun anew meanwhile.
    """
    with tempfile.TemporaryDirectory() as temporary:
        there = Path(temporary)
        if not any(_is_copied(directory, there) for _ in range(_LOOKS)):
            raise sqlite3.OperationalError("it is written faster than it can be copied")
        memory = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        with closing(sqlite3.connect(there / DATABASE)) as copy:
            copy.backup(memory)
    memory.text_factory = bytes
    return memory


def _is_copied(directory: Path, to: Path) -> bool:
    """Whether the write-ahead log was not begun anew meanwhile."""
    before = _header(directory)
    for name in (DATABASE, WAL):
        shutil.copyfile(directory / name, to / name)
    return _header(directory) == before


def _header(directory: Path) -> bytes:
    with (directory / WAL).open("rb") as file:
        return file.read(_HEADER_BYTES)
