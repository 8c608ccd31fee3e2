"""A consistent copy of the files of a database that its node has locked, and keeps writing to.

Pages that change during the copy are also in the write-ahead log, which is copied afterwards. That holds unless the log
is restarted meanwhile, as after each checkpoint. So the reader takes a `flock` on the log, which SQLite does not lock,
and the node postpones its checkpoints, as SQLite does for its own readers. Only progress depends on that lock.
"""

import sqlite3
from contextlib import suppress
from pathlib import Path
from typing import Final

from storage.database.wal import HEADER, bytes_in
from storage.files.bad_blocks import copy_file, read_at
from storage.files.disk_space import has_free_space
from storage.schema import DATABASE, WAL

_ATTEMPTS_MAX: Final = 20


def copy_database(directory: Path, to: Path) -> None:
    """Copy the database and its write-ahead log into the directory `to`. Raises sqlite3.Error or OSError."""
    with (directory / WAL).open("rb") as wal:
        for _ in range(_ATTEMPTS_MAX):
            _try_lock(wal.fileno(), is_reader=True)
            before = _header(directory)
            for name in (DATABASE, WAL):
                copy_file(directory / name, to / name)
            if _header(directory) == before:
                return
    raise sqlite3.OperationalError("the database changes faster than it can be copied")


def postpones_checkpoint(directory: Path) -> bool:
    """Return True while the database is being copied, as long as the postponed checkpoint would fit on the disk."""
    with suppress(OSError), (directory / WAL).open("rb") as wal:
        return not _try_lock(wal.fileno(), is_reader=False) and has_free_space(directory, bytes_in(directory / WAL))
    return False


def _try_lock(descriptor: int, *, is_reader: bool) -> bool:
    """Lock a file until it is closed, if the system can. Return False only if the other side holds it."""
    try:
        import fcntl  # noqa: PLC0415  # not on Windows

        fcntl.flock(descriptor, (fcntl.LOCK_SH if is_reader else fcntl.LOCK_EX) | fcntl.LOCK_NB)
    except (ImportError, OSError) as error:
        return not isinstance(error, BlockingIOError)
    return True


def _header(directory: Path) -> bytes:
    """Return the header of the write-ahead log, which changes whenever SQLite restarts the log."""
    with (directory / WAL).open("rb") as file:
        return read_at(file.fileno(), HEADER.size, 0)
