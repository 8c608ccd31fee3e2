"""Differences between Linux, macOS and Windows."""

import contextlib
import errno
import mmap
import os
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Final

NEEDS_POSIX: Final = "needs Linux, macOS or WSL"

_DARWIN_FILES_MAX: Final = 10_240
"""`OPEN_MAX` of macOS, which rejects a higher soft limit although its hard limit is infinite."""

_WINDOWS_FILES_MAX: Final = 512
"""The number of sockets that `select` takes on Windows."""

_NO_FULL_SYNC: Final = frozenset({errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL, errno.ENOSYS})
"""The errors of file systems that lack `F_FULLFSYNC`, such as SMB and WebDAV."""


def is_posix() -> bool:
    """Return True if the system has the file locks and signals that a node needs."""
    return find_spec("fcntl") is not None


def usable_cpus() -> int:
    """Return the number of processors on which this process may run."""
    return os.process_cpu_count() or 1


def full_sync(descriptor: int) -> None:
    """Make a file durable. On macOS, `fsync` alone leaves the data in the drive's cache. Raises OSError."""
    os.fsync(descriptor)
    if sys.platform == "darwin":
        import fcntl  # noqa: PLC0415  # not on Windows

        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
        except OSError as error:
            if error.errno not in _NO_FULL_SYNC:
                raise


def drop_cached_pages(descriptor: int) -> None:
    """Drop a file from the page cache, if possible. That cache would hide damage on the disk until a reboot."""
    if sys.platform != "darwin" and hasattr(os, "posix_fadvise"):
        with contextlib.suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def prefer_for_oom_kill() -> None:
    """Make Linux kill this child process, and not its node, if memory runs out."""
    with contextlib.suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000", "ascii")


def open_files_max() -> int:
    """Return the number of files that this process may have open."""
    if not is_posix():
        return _WINDOWS_FILES_MAX
    import resource  # noqa: PLC0415  # not on Windows

    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return sys.maxsize if soft == resource.RLIM_INFINITY else soft


def raise_file_limit() -> None:
    """Raise the soft limit on open files as far as the system allows, since each client needs a descriptor."""
    import resource  # noqa: PLC0415  # not on Windows

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    except ValueError, OSError:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, _DARWIN_FILES_MAX), hard))


def resident_memory_kb() -> int | None:
    """Return this process's resident memory in KiB, or None on a system without Linux's `/proc`."""
    try:
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * mmap.PAGESIZE // 1024
    except OSError:
        return None


def peak_memory_kb() -> int:
    """Return this process's peak resident memory in KiB. macOS reports it in bytes."""
    import resource  # noqa: PLC0415  # not on Windows

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // (1024 if sys.platform == "darwin" else 1)
