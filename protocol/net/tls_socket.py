"""A TLS socket whose failure does not affect the other connections of its thread.

OpenSSL has one error queue per thread. Since OpenSSL 3.4, a failed system call adds an entry, which recent releases
of Python raise as OSError but leave in the queue. The thread's next read or write that would block, on any connection,
then raises the same error. See https://github.com/python/cpython/issues/148594.
"""

import socket
import ssl
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer


class TlsSocket(ssl.SSLSocket):
    """The `sslsocket_class` of a context whose connections share a thread."""

    def read(self, len: int = 1024, buffer: "WriteableBuffer | None" = None) -> bytes:
        """Receive data; `recv` and `recv_into` call this."""
        try:
            return super().read(len, buffer)  # type: ignore[deprecated]  # only for callers outside this class
        except ssl.SSLError:
            raise  # Python has cleared the queue
        except OSError:
            self._clear_errors()
            raise

    def send(self, data: "ReadableBuffer", flags: int = 0) -> int:
        """Send data; `sendall` calls this."""
        try:
            return super().send(data, flags)
        except ssl.SSLError:
            raise
        except OSError:
            self._clear_errors()
            raise

    def unwrap(self) -> socket.socket:
        """Send close_notify."""
        try:
            return super().unwrap()
        finally:
            self._clear_errors()

    def _clear_errors(self) -> None:
        """Empty this thread's error queue. Python has no function for that, but does it for every new TLS object."""
        self.context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), self.server_side, self.server_hostname)
