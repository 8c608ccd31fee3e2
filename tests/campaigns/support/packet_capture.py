"""Packet capture with tcpdump, to check that secrets are not readable on the network."""

import subprocess
import threading
from collections.abc import Iterable
from types import TracebackType
from typing import IO, Final

CHUNK_BYTES: Final = 1024 * 1024

_OPTIONS: Final = ("-s", "0", "-B", "65536", "-U", "--immediate-mode", "-Z", "root", "-w", "-")
"""tcpdump options: whole packets, each delivered immediately, since otherwise those of the last second are missing.

Every packet takes a buffer slot of the maximum size, so the default buffer of 2 MB holds only eight, and a busy machine
would drop packets. Hence the larger buffer.
"""


class PacketCapture:
    """A capture of some TCP ports on one interface, which is searched for `words` as it arrives.

    `found` holds the words seen so far, and `bytes` the size of the capture.
    """

    def __init__(self, interface: str, ports: Iterable[int], words: Iterable[str]) -> None:
        self._words: Final = tuple(word.encode() for word in words)
        self.found: Final[set[str]] = set()
        self.bytes = 0
        expression = " or ".join(f"tcp port {port}" for port in ports)
        self._command: Final = ("tcpdump", "-i", interface, *_OPTIONS, expression)
        self._reading: Final = threading.Thread(target=self._read, daemon=True)
        self._process: subprocess.Popen[bytes]

    def __enter__(self) -> PacketCapture:
        """Start tcpdump and wait until it is capturing."""
        self._process = subprocess.Popen(self._command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        for line in _lines(self._process.stderr):
            if b"listening on" in line:
                self._reading.start()
                return self
        raise RuntimeError("Cannot start the packet capture: tcpdump exited.")

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Stop tcpdump and search the remaining packets."""
        self._process.terminate()
        self._process.wait()
        self._reading.join()

    def _read(self) -> None:
        """Search the capture chunk by chunk, with an overlap so that a word that spans two chunks is found."""
        longest, last = max(map(len, self._words)), b""
        for data in _pieces(self._process.stdout):
            self.bytes += len(data)
            seen = last + data
            self.found.update(word.decode() for word in self._words if word in seen)
            last = seen[-longest:]


def _lines(stream: IO[bytes] | None) -> Iterable[bytes]:
    assert stream is not None
    return stream


def _pieces(stream: IO[bytes] | None) -> Iterable[bytes]:
    assert stream is not None
    return iter(lambda: stream.read1(CHUNK_BYTES), b"")  # type: ignore[attr-defined]  # a pipe's reader is buffered
