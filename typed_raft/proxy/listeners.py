"""The proxy's Unix socket."""

import errno
import os
import socket
import stat
from contextlib import suppress
from pathlib import Path
from typing import Final

from server.net.bind import BACKLOG
from server.net.errors import ClusterError


class UnixListener:
    """A listening Unix socket and its file. Raises ClusterError."""

    def __init__(self, path: Path, mode: int) -> None:
        self._path: Final = path
        self.socket: Final = _listen(path, mode)
        self._file: os.stat_result | None = path.stat()

    def remove_file(self) -> None:
        """Remove the file, unless it has been replaced.

        Call this before the socket is closed. After that, the next proxy may put its own file there, even with the same
        inode number.
        """
        own, self._file = self._file, None
        with suppress(OSError):
            if own is not None and os.path.samestat(own, self._path.stat()):
                self._path.unlink()


def _listen(path: Path, mode: int) -> socket.socket:
    """Listen at `path`, in place of a socket that a killed proxy has left there. Raises ClusterError."""
    listener = socket.socket(socket.AF_UNIX)
    try:
        if path.exists() and stat.S_ISSOCK(path.stat().st_mode):
            with socket.socket(socket.AF_UNIX) as other:
                other.setblocking(False)
                if other.connect_ex(str(path)) == errno.ECONNREFUSED:
                    path.unlink()
        listener.bind(str(path))
        path.chmod(mode)  # nobody can connect before `listen`
        listener.listen(BACKLOG)
    except OSError as error:
        listener.close()
        reason = "it exists, and is no unused socket" if error.errno == errno.EADDRINUSE else error.strerror or error
        raise ClusterError(f"Cannot listen on {path}: {str(reason).lower()}.") from None
    return listener
