"""Atomic replacement of small files: after a crash, the file has either its old or its new content."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from util.systems import full_sync

MODE_PUBLIC: Final = 0o666
MODE_PRIVATE: Final = 0o600


def write_atomically(path: Path, content: bytes, mode: int = MODE_PRIVATE) -> None:
    """Replace the file at `path` with `content`, atomically and durably. Raises OSError."""
    with opened_directory(path.parent) as directory:
        write_atomically_in(directory, Path(path.name), content, mode)


@contextmanager
def opened_directory(path: Path) -> Iterator[int]:
    """Yield a descriptor, which keeps referring to this directory if a volume is mounted over it. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def write_atomically_in(directory: int, name: Path, content: bytes, mode: int = MODE_PRIVATE) -> None:
    """Replace the file `name` in an opened directory. Raises OSError."""
    new = name.with_suffix(".new")
    with suppress(FileNotFoundError):
        os.unlink(new, dir_fd=directory)  # a leftover temporary file may have wider permissions
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode, dir_fd=directory), "wb") as file:
        file.write(content)
        file.flush()
        full_sync(file.fileno())
    os.replace(new, name, src_dir_fd=directory, dst_dir_fd=directory)
    full_sync(directory)
