"""Files that the tests' own process cannot read."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest


@contextmanager
def unreadable(path: Path, mode: int = 0) -> Iterator[None]:
    """Give a file or folder a mode that denies something. Skip the test if this process can read it regardless."""
    before = path.stat().st_mode
    try:
        path.chmod(0)
        try:
            os.close(os.open(path, os.O_RDONLY))
        except PermissionError:
            path.chmod(mode)
        else:
            pytest.skip("this process can read every file")
        yield
    finally:
        path.chmod(before)
