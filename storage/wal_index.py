"""Where SQLite keeps its index of the write-ahead log: in a file that processes share, or in this one's own memory.

The file is mapped into memory. On a file system that writes each page to a new place, a full disk has none for a page
of the index, and the kernel ends the process for it (SIGBUS). Where there is no room at all, the file cannot be made.
"""

import ctypes
import os
import sys
from pathlib import Path
from typing import Final

from storage.disk_space import is_out_of_space

_BTRFS: Final = 0x9123683E
_BCACHEFS: Final = 0xCA451A4E
_NILFS: Final = 0x3434
_COPY_ON_WRITE: Final = frozenset({_BTRFS, _BCACHEFS, _NILFS})
"""As Linux names them (`linux/magic.h`)."""

_STATFS_BYTES_MAX: Final = 1024


def can_share_index(directory: Path) -> bool:
    """Whether the index may be in a shared file; if not, whoever writes keeps all others out. Raises OSError."""
    return not _copies_on_write(directory) and not is_out_of_space(directory)


def _copies_on_write(directory: Path) -> bool:
    """Python's own `statvfs` does not say of which type a file system is."""
    if sys.platform != "linux":
        return False
    result = ctypes.create_string_buffer(_STATFS_BYTES_MAX)
    if ctypes.CDLL(None, use_errno=True).statfs(os.fsencode(directory), result) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(directory))
    kind = int.from_bytes(result.raw[: ctypes.sizeof(ctypes.c_long)], sys.byteorder)
    return kind & 0xFFFF_FFFF in _COPY_ON_WRITE
