"""The TLS context of a long-running client, which follows changes of its CA and certificate files."""

import ssl
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final


def stamp_of(file: str | Path) -> tuple[int, ...]:
    """Return a value that changes with a file; empty if the file is inaccessible."""
    try:
        found = Path(file).stat()
    except OSError:
        return ()
    return found.st_ino, found.st_size, found.st_ctime_ns, found.st_mtime_ns


class ClientTls:
    """A context that `build` creates from `files`, and creates again once they have changed.

    The constructor raises the errors of `build`. Later, an OSError leaves the previous context in use, since the files
    may be halfway replaced.
    """

    def __init__(self, build: Callable[[], ssl.SSLContext], files: Iterable[str | Path | None]) -> None:
        self._build: Final = build
        self._files: Final = [Path(each) for each in files if each]
        self._seen = self._stamps()
        self._context = build()

    def context(self) -> ssl.SSLContext:
        """Return the context for a new connection."""
        if (stamps := self._stamps()) != self._seen:
            with suppress(OSError):
                self._context, self._seen = self._build(), stamps
        return self._context

    def _stamps(self) -> list[tuple[int, ...]]:
        return list(map(stamp_of, self._files))
