"""The lock on a data directory that has no storage yet, which would have its own."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from protocol.net.errors import ClusterError


@contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Lock the directory against other processes during a bootstrap or a restore. Raises ClusterError or OSError."""
    import fcntl  # noqa: PLC0415  # not on Windows, where this module is imported but takes no lock

    descriptor = os.open(directory, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise ClusterError(
                f"{directory} is in use by another process; stop that process, or use another directory."
            ) from None
        yield
    finally:
        os.close(descriptor)
