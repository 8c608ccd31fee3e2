"""Standard error for a running node: a write never blocks and never raises."""

import io
import os
import select
import signal
import sys
import threading
from collections import deque
from collections.abc import Callable
from typing import Final

STDERR: Final = 2

QUEUE_BYTES_MAX: Final = 1024 * 1024
"""Maximum size of the lines that wait to be written; further lines are dropped."""

DRAIN_S: Final = 1.0
"""Maximum time that an exiting node waits for its last lines to be written."""


def open_standard_streams() -> None:
    """Point closed standard descriptors at /dev/null; call this before any file is opened.

    Otherwise the next socket or data file gets descriptor 2, and log lines are written into it.
    """
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= STDERR:
        pass
    os.close(descriptor)
    for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
        if getattr(sys, name) is None:
            setattr(sys, name, os.fdopen(descriptor, "w" if descriptor else "r", encoding="utf-8", closefd=False))


def _dropped_line(count: int) -> str:
    return f"Dropped {count} log lines: stderr was full or closed.\n"


class LogStream(io.TextIOBase):
    """A text stream with a bounded queue, which a background thread writes to `descriptor`.

    Text is dropped and counted when the queue is full or the write fails. As soon as writing works again, the line
    `report(count)` is written where the dropped lines would have been.
    """

    def __init__(
        self,
        descriptor: int = STDERR,
        *,
        report: Callable[[int], str] = _dropped_line,
        bytes_max: int = QUEUE_BYTES_MAX,
    ) -> None:
        self.dropped = 0
        """Total number of lines that were dropped."""
        self._descriptor: Final = descriptor
        self._report: Final = report
        self._bytes_max: Final = bytes_max
        self._changed: Final = threading.Condition()
        self._queue: Final[deque[tuple[int, bytes]]] = deque()
        """The texts that wait to be written, each with the number of lines that were dropped just before it."""
        self._queued_bytes = 0
        self._overflowed = 0
        """Lines dropped after the last queued text."""
        self._is_writing = False
        self._is_stopped = False
        self._is_mid_line = False
        # The thread inherits the mask. It must never take a signal that the main thread waits for.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            threading.Thread(target=self._run, name="log", daemon=True).start()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def write(self, text: str, /) -> int:
        """Queue `text`, or drop it if the queue is full; thread-safe."""
        data = _encoded(text)
        with self._changed:
            if self._queued_bytes + len(data) > self._bytes_max:
                lines = data.count(b"\n")
                self._overflowed += lines
                self.dropped += lines
            else:
                self._queue.append((self._overflowed, data))
                self._queued_bytes += len(data)
                self._overflowed = 0
            self._changed.notify_all()
        return len(text)

    def drain(self, within_s: float = DRAIN_S) -> bool:
        """Wait until everything is written or dropped; False if the time ran out first."""
        with self._changed:
            return self._changed.wait_for(lambda: not (self._has_work() or self._is_writing), within_s)

    def stop(self) -> None:
        """End the thread once the queue is empty."""
        with self._changed:
            self._is_stopped = True
            self._changed.notify_all()

    def _has_work(self) -> bool:
        return bool(self._queue or self._overflowed)

    def _run(self) -> None:
        unreported = 0
        while (taken := self._take()) is not None:
            overflowed, data = taken
            unreported += overflowed
            if unreported and self._send(_encoded(self._report(unreported)), on_new_line=True):
                unreported = 0
            if not self._send(data):
                lines = data.count(b"\n")
                unreported += lines
                with self._changed:
                    self.dropped += lines

    def _take(self) -> tuple[int, bytes] | None:
        """Wait for work, and return the number of lines just dropped and the next text, which may be empty.

        Returns None once the stream is stopped and its queue is empty.
        """
        with self._changed:
            self._is_writing = False
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._has_work() or self._is_stopped)
            if not self._has_work():
                return None
            self._is_writing = True
            if not self._queue:
                overflowed, self._overflowed = self._overflowed, 0
                return overflowed, b""
            overflowed, data = self._queue.popleft()
            self._queued_bytes -= len(data)
            return overflowed, data

    def _send(self, data: bytes, *, on_new_line: bool = False) -> bool:
        """Write all of `data`, however long that takes; False on an error."""
        if on_new_line and self._is_mid_line:
            data = b"\n" + data
        while data:
            try:
                written = os.write(self._descriptor, data)
            except BlockingIOError:  # another process has made the shared pipe non-blocking
                select.select((), (self._descriptor,), ())
            except OSError:
                return False
            else:
                self._is_mid_line = not data[:written].endswith(b"\n")
                data = data[written:]
        return True


def _encoded(text: str) -> bytes:
    return text.encode("utf-8", "backslashreplace")
