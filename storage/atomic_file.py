"""Atomic replacement of small files: after a crash, the file has either its old or its new content."""

import os
from pathlib import Path
from typing import Final

from storage.schema import sync
from util.systems import full_sync

MODE_PUBLIC: Final = 0o666
MODE_PRIVATE: Final = 0o600


def write_atomically(path: Path, content: bytes, mode: int = MODE_PRIVATE) -> None:
    """Replace the file at `path` with `content`, atomically and durably. Raises OSError."""
    new = path.with_suffix(".new")
    new.unlink(missing_ok=True)  # a leftover temporary file may have wider permissions
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
        file.write(content)
        file.flush()
        full_sync(file.fileno())
    new.replace(path)
    sync(path.parent)
