"""The lock file that keeps a second process out of a replica's data directory."""

import contextlib
import os
from pathlib import Path
from typing import Final

from storage.errors import WrongDirectoryError
from storage.files.permissions import PRIVATE_FILE
from storage.schema import LOCK
from util.systems import full_sync

_CONTENT_BYTES_MAX: Final = 100


class Lock:
    """An exclusive lock on a data directory, held until `release` or exit. Raises StorageError if it is taken."""

    def __init__(self, directory: Path, owner: str) -> None:
        """Take the lock for `owner`, such as `replica 0001`."""
        import fcntl  # noqa: PLC0415  # not on Windows, where this package is imported but takes no lock

        self._descriptor: Final = os.open(directory / LOCK, os.O_RDWR | os.O_CREAT, PRIVATE_FILE)
        try:
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            holder = os.pread(self._descriptor, _CONTENT_BYTES_MAX, 0).decode("utf-8", "replace").strip()
            os.close(self._descriptor)
            raise WrongDirectoryError(
                f"{directory} is in use by {holder or 'another process'}", "stop it first, or use another {}"
            ) from None
        self._content: Final = f"process {os.getpid()}, {owner}\n".encode()
        self._write_owner()

    def _write_owner(self) -> None:
        """Write the process id and the owner into the lock file, for error messages. The lock holds if this fails."""
        with contextlib.suppress(OSError):
            os.ftruncate(self._descriptor, 0)
            os.pwrite(self._descriptor, self._content, 0)

    def sync(self) -> None:
        """Write the lock file again and sync it, as a test of the disk. Raises OSError."""
        os.pwrite(self._descriptor, self._content, 0)
        full_sync(self._descriptor)

    def release(self) -> None:
        """Release the lock, so that another process can open the directory."""
        os.close(self._descriptor)
