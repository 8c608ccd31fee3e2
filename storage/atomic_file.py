"""Small files that are always replaced as a whole: after a crash there is the one before, or the one behind."""

import os
from pathlib import Path
from typing import Final

from storage.schema import sync

MODE_PUBLIC: Final = 0o666
MODE_PRIVATE: Final = 0o600


def write_atomically(path: Path, content: bytes, mode: int = MODE_PRIVATE) -> None:
    """Return when `content` is durable under `path`; raises OSError."""
    new = path.with_suffix(".new")
    new.unlink(missing_ok=True)  # one that was given up may be readable for more people
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    new.replace(path)
    sync(path.parent)
