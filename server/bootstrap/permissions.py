"""The check, before a command changes a data directory, that it may read the node's files."""

from pathlib import Path
from typing import Final

from server.backup import archiver_file
from server.backup.restore import marks_of
from storage.files.clock import CLOCK
from storage.schema import ACKNOWLEDGED, DATABASE, JOURNAL, SHARED, WAL, is_named_for_a_replica
from util.presence import is_file, matching

_FILES: Final = frozenset({DATABASE, WAL, SHARED, JOURNAL, ACKNOWLEDGED, CLOCK, archiver_file.FILE})


def check_permissions(directory: Path) -> None:
    """Raise OSError if a replica's or a restore's folder cannot be listed, or one of its files may not be read.

    Call it before the storage opens: closing a file releases SQLite's locks on it.
    """
    _, restored = marks_of(directory)
    for folder in (*filter(is_named_for_a_replica, matching(directory, "*")), restored):
        for path in matching(folder, "*"):
            if path.name in _FILES:
                _check(path)


def _check(path: Path) -> None:
    try:
        if is_file(path):
            path.open("rb").close()
    except PermissionError:
        raise
    except OSError:  # damage, which the storage reports or repairs
        return
