"""The buffer between a backup's read transaction and a slow client.

SQLite cannot reuse its write-ahead log while that transaction is open. Once the log is large, the rest of the backup is
read into a temporary file, so that the transaction ends. A backup that never gets there needs no disk space.

That happens at 64 MB of write-ahead log. Without enough space, the node logs `backup.problem`, and the log keeps
growing.
"""

import errno
import os
import queue
import shutil
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import IO, Final

from storage.schema import DATABASE, WAL
from util.scratch import scratch_directory

LARGE_WAL_BYTES: Final = 64_000_000

RESERVE_BYTES: Final = 128_000_000
"""Free space that the temporary file leaves, since it may share the disk with the node's data."""

POLL_S: Final = 0.1
_PIECES_IN_MEMORY: Final = 2


class Spool:
    """Reads one backup on a thread of its own, which continues while a write to the client blocks."""

    def __init__(self, directory: Path, warn: Callable[[str], object]) -> None:
        """`warn` is called once if the write-ahead log in `directory` is large, and the file cannot be written."""
        self._directory: Final = directory
        self._warn: Final = warn
        self._has_warned = False
        self._ready: Final[queue.SimpleQueue[bytes | int | Exception | None]] = queue.SimpleQueue()
        """Each piece, or its length if it is in the file; then the reading thread's exception, or None."""
        self._memory: Final = threading.Semaphore(_PIECES_IN_MEMORY)
        self._file: IO[bytes] | None = None
        self._read_bytes = self._file_bytes = 0

    def buffered(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield `pieces` unchanged. A caller that stops early must exit the process, to end the transaction."""
        threading.Thread(target=self._read, args=(pieces,), name="spool", daemon=True).start()
        while (item := self._ready.get()) is not None:
            if isinstance(item, Exception):
                raise item
            if isinstance(item, int):
                assert self._file is not None
                yield self._file.read(item)
            else:
                yield item
                self._memory.release()
        if self._file is not None:
            self._file.close()

    def _read(self, pieces: Iterable[bytes]) -> None:
        try:
            for piece in pieces:
                self._ready.put(self._store(piece))
                self._read_bytes += len(piece)
        except Exception as error:  # noqa: BLE001  # `buffered` raises it
            self._ready.put(error)
        else:
            self._ready.put(None)

    def _store(self, piece: bytes) -> bytes | int:
        """Wait until the piece has a place in memory or in the file, and return its item for the queue."""
        timeout_s = 0.0
        while not self._memory.acquire(timeout=timeout_s):
            timeout_s = POLL_S
            if self._size_of(WAL) < LARGE_WAL_BYTES:
                continue
            try:
                self._append(piece)
            except OSError as error:
                self._warn_once(error)
            else:
                return len(piece)
        return piece

    def _append(self, piece: bytes) -> None:
        """Write to the file if the rest of the backup fits: only that ends the transaction. Raises OSError."""
        place = scratch_directory()
        needed = max(self._size_of(DATABASE) - self._read_bytes, len(piece)) + RESERVE_BYTES
        if shutil.disk_usage(place).free < needed:
            raise OSError(errno.ENOSPC, f"it needs {needed / 1e6:,.0f} MB of free space in {place}")
        self._file = self._file or tempfile.TemporaryFile(buffering=0, dir=place)  # noqa: SIM115  # see `buffered`
        if os.pwrite(self._file.fileno(), piece, self._file_bytes) < len(piece):
            raise OSError(errno.ENOSPC, f"{place} is full")
        self._file_bytes += len(piece)

    def _warn_once(self, error: OSError) -> None:
        if not self._has_warned:
            self._has_warned = True
            self._warn(
                f"A slow backup cannot be spooled to a temporary file: {error.strerror}. The write-ahead log has "
                f"{self._size_of(WAL) / 1e6:,.0f} MB, and grows until the backup ends. Free some space, or stop it."
            )

    def _size_of(self, name: str) -> int:
        try:
            return (self._directory / name).stat().st_size
        except OSError:
            return 0
