"""The choice of where SQLite keeps its WAL index: in a shared file, or in this process's memory.

The shared file is memory-mapped. On a copy-on-write file system, a write to it on a full disk kills the process with
SIGBUS. On a disk that is already full, the file cannot be created.

So the index is in memory if the node has started on a full disk, or uses btrfs, bcachefs or nilfs2. That locks other
programs out of the database, and the node cannot start while another program reads it. Backups and `audit` then read a
copy under `TMPDIR`, which should not be a RAM disk.
"""

import sys
from pathlib import Path
from typing import Final

from storage.files.disk_space import file_system_type, is_out_of_space

_BTRFS: Final = 0x9123683E
_BCACHEFS: Final = 0xCA451A4E
_NILFS: Final = 0x3434
_COPY_ON_WRITE: Final = frozenset({_BTRFS, _BCACHEFS, _NILFS})
"""The magic numbers of copy-on-write file systems, from `linux/magic.h`."""


def can_share_index(directory: Path) -> bool:
    """Return True if a shared WAL index is safe. Otherwise the writer must lock exclusively. Raises OSError."""
    if sys.platform == "linux" and _copies_on_write(directory):
        return False
    return not is_out_of_space(directory)


def _copies_on_write(directory: Path) -> bool:
    return file_system_type(directory) in _COPY_ON_WRITE
