"""Free disk space checks: a reserve that optional writes must leave, and detection of a full disk or quota."""

import ctypes
import errno
import os
import shutil
import sqlite3
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from storage.errors import is_failed_growth, is_full

WAL_BYTES_MAX: Final = 16_000_000
"""Size in bytes to which the write-ahead log is truncated on restart. It grows larger only during a long read."""

RESERVE_BYTES: Final = 2 * WAL_BYTES_MAX
"""Free bytes that optional writes must leave: enough for a full write-ahead log and its checkpoint."""

_TRIED_BYTES: Final = 1_000_000
"""Size in bytes of the test write. Less would prove nothing, since file systems allocate in large extents."""

NO_SPACE: Final = frozenset({errno.ENOSPC, errno.EDQUOT})

_STATFS_BYTES_MAX: Final = 1024
_EXT4_OWN_CLUSTERS: Final = 4096
"""Maximum number of reserved clusters that ext4 withholds even from root. Without `bigalloc`, a cluster is a block."""

_MOUNTS: Final = Path("/proc/self/mountinfo")
_UID_MAP: Final = Path("/proc/self/uid_map")
_HOST_UID_MAP: Final = [b"0", b"0", b"4294967295"]
"""The mapping of user IDs outside a user namespace. The root of a rootless container has no reserved blocks."""


def file_system_type(directory: Path) -> int:
    """Return the magic number from Linux's `statfs`, which `os.statvfs` omits. Raises OSError."""
    result = ctypes.create_string_buffer(_STATFS_BYTES_MAX)
    if ctypes.CDLL(None, use_errno=True).statfs(os.fsencode(directory), result) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(directory))
    return int.from_bytes(result.raw[: ctypes.sizeof(ctypes.c_long)], sys.byteorder) & 0xFFFF_FFFF


def usable_reserved_bytes(directory: Path) -> int:
    """Return the bytes that this process can write beyond the free space: those that ext4 reserves for root."""
    if sys.platform == "linux" and os.geteuid() == 0:
        with suppress(OSError):
            if _reserves_for_root(directory.stat().st_dev) and _UID_MAP.read_bytes().split() == _HOST_UID_MAP:
                status = os.statvfs(directory)
                withheld = _EXT4_OWN_CLUSTERS * _cluster_bytes(directory, status.f_frsize)
                return max(0, (status.f_bfree - status.f_bavail) * status.f_frsize - withheld)
    return 0


def _cluster_bytes(directory: Path, block_bytes: int) -> int:
    """Return the unit of allocation, which `statfs` does not report. A small directory takes one. Raises OSError."""
    status = directory.stat()
    return max(status.st_blocks * 512 - status.st_size, 0) + block_bytes


def _reserves_for_root(device: int) -> bool:
    """Return True for ext4, unless its option `resuid` gives the reserve to another user. Raises OSError."""
    number = b" %d:%d " % (os.major(device), os.minor(device))
    with _MOUNTS.open("rb") as mounts:
        mount = next((line for line in mounts if number in line), b"")
    return b" - ext" in mount and b",resuid=" not in mount


def has_free_space(directory: Path, needed_bytes: int = 0) -> bool:
    """Return True if `needed_bytes` would leave `RESERVE_BYTES` free. Raises OSError if that is unknown."""
    return shutil.disk_usage(directory).free >= needed_bytes + RESERVE_BYTES


def is_out_of_space(directory: Path) -> bool:
    """Return True if a test write in `directory` fails because the disk or the quota is full."""
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(bytes(_TRIED_BYTES))
    except OSError as error:
        return error.errno in NO_SPACE
    return False


class DiskFullDetector:
    """Distinguishes a full disk from a failing one. SQLite reports an exhausted quota as a plain I/O error."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._was_out_of_space = False

    def is_disk_full(self, error: sqlite3.Error) -> bool:
        """Return True if `error` was caused only by a lack of disk space. An I/O error is checked with a test write.

        Space may be freed between the failure and the test write, so the error also counts if the previous test found
        the disk full. Retrying is safe: the failed write changed nothing and was not acknowledged.
        """
        if is_full(error):
            return True
        if not is_failed_growth(error):
            return False
        before, self._was_out_of_space = self._was_out_of_space, is_out_of_space(self._directory)
        return before or self._was_out_of_space
