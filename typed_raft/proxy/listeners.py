"""The proxy's Unix socket."""

import errno
import socket
import stat
from pathlib import Path

from server.net.bind import BACKLOG
from server.net.errors import ClusterError


def listen_unix(path: Path, mode: int) -> socket.socket:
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
