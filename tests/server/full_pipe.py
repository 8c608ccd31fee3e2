"""A full pipe, as a node's stderr is when nothing reads it."""

import contextlib
import os

PATIENCE_S = 60.0


def fill(writing: int) -> int:
    """Fill a pipe, and return the number of bytes in it."""
    size = 0
    os.set_blocking(writing, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            size += os.write(writing, b"x" * 512)
    os.set_blocking(writing, True)
    return size
