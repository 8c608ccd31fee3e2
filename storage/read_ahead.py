"""Having a file read before it is needed: who looks for one page after another waits for each."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from typing import Final

_AT_ONCE: Final = 128 * 1024
"""Linux reads no more for one call than it would ahead of a reader, which is so much by default."""

_PAUSE_S: Final = 0.0003
"""Between two of them: 300 to 400 MB a second are faster than anybody looks at them, and leave others time on the disk.
"""


@contextmanager
def read_ahead(path: Path) -> Iterator[None]:
    """Have a file brought into memory meanwhile; where the system cannot do that, reading takes longer, and no more.

    The file is closed when this ends, and only then may it be opened for writing: a process that closes any descriptor
    of a file loses all its POSIX locks on it, SQLite's too.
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
    """Ask the system for one part after another."""
    if not hasattr(os, "posix_fadvise"):
        return
    with suppress(OSError), path.open("rb") as file:
        for start in range(0, os.fstat(file.fileno()).st_size, _AT_ONCE):
            os.posix_fadvise(file.fileno(), start, _AT_ONCE, os.POSIX_FADV_WILLNEED)
            if enough.wait(_PAUSE_S):
                return
