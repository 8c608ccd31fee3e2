"""Prefetching a file into the page cache, so that a page-by-page scan does not wait for each disk read."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from typing import Final

_AT_ONCE: Final = 128 * 1024
"""Bytes per prefetch request. Linux caps a request at its read-ahead size, and this is the default."""

_PAUSE_S: Final = 0.0003
"""Pause in seconds between requests. It gives 300 to 400 MB/s: faster than the scan, but not saturating the disk."""


@contextmanager
def read_ahead(path: Path) -> Iterator[None]:
    """Prefetch `path` in the background while the block runs. Without system support, reading is only slower.

    Open the file for writing only after the block: closing any descriptor of a file releases all of the process's POSIX
    locks on it, including SQLite's.
    """
    enough = Event()
    thread = Thread(target=prefetch, args=(path, enough), name="read ahead", daemon=True)
    thread.start()
    try:
        yield
    finally:
        enough.set()
        thread.join()


def prefetch(path: Path, enough: Event) -> None:
    """Ask the kernel to prefetch `path` piece by piece, until the end of the file or until `enough` is set."""
    if sys.platform != "darwin" and hasattr(os, "posix_fadvise"):
        with suppress(OSError), path.open("rb") as file:
            for start in range(0, os.fstat(file.fileno()).st_size, _AT_ONCE):
                os.posix_fadvise(file.fileno(), start, _AT_ONCE, os.POSIX_FADV_WILLNEED)
                if enough.wait(_PAUSE_S):
                    return
