"""The request file of `reset-password`. Writing into a node's data directory takes the place of a login.

The file holds the new password's hash, and the node empties it when the reset is done. It counts only while the command
holds its lock, so a file that was left behind or copied can never reset the password later.
"""

import fcntl
import os
import re
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from storage.files.atomic_file import MODE_PRIVATE

FILE: Final = "reset-password"
_POLL_S: Final = 0.05


def request(directory: Path, digest: str, owner: int, timeout_s: float) -> bool:
    """Ask the node, which runs as the user `owner`, for a reset. Return True if it was done in time; raise OSError."""
    path, end = directory / FILE, time.monotonic() + timeout_s
    if requested(directory) is None:
        path.unlink(missing_ok=True)
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, MODE_PRIVATE)
    try:
        os.fchown(descriptor, owner, -1)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        os.write(descriptor, digest.encode())
        while (is_pending := os.fstat(descriptor).st_size > 0) and time.monotonic() < end:
            time.sleep(_POLL_S)
        return not is_pending
    finally:
        path.unlink(missing_ok=True)
        os.close(descriptor)


def requested(directory: Path) -> str | None:
    """Return the hash that a running command asks for, if any. Only a file of this process's user counts."""
    with (
        suppress(OSError),
        os.fdopen(os.open(directory / FILE, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file,
    ):
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            if os.fstat(file.fileno()).st_uid == os.geteuid() and re.fullmatch(b"[0-9a-f]{64}", found := file.read(65)):
                return found.decode()
    return None


def acknowledge(directory: Path) -> None:
    """Tell the command that its reset is done."""
    with suppress(OSError):
        os.close(os.open(directory / FILE, os.O_WRONLY | os.O_TRUNC | os.O_NOFOLLOW))
