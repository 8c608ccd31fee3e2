"""The input of an import: an RDB or JSON Lines file that can be read more than once."""

import os
import shlex
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import BinaryIO, Final

from kvstore.rdb.model import Key, Library
from kvstore.rdb.primitives import Source
from kvstore.rdb.reader import read_auxiliary_fields, read_file
from server.backup.format import MAGIC
from server.backup.selection import Selection
from typed_raft.import_export.errors import InputError
from typed_raft.import_export.jsonl import LineReader
from util.presence import matching

_USE_REDIS: Final = "let Redis load it, and import the running server or the RDB file that SAVE writes"

_OTHER_FORMATS: Final = {
    MAGIC: "a backup, which cannot be imported from a pipe; give its path, or use 'typed-raft restore'",
    b"\x1f\x8b": "compressed; unpack it first, or pipe it through 'gunzip -c' and give - as the source",
    b"PK\x03\x04": "a ZIP archive; unpack it first",
    b"*": f"an append-only file; {_USE_REDIS}",
    b"#TS:": f"an append-only file; {_USE_REDIS}",
    b"file ": f"the manifest of an append-only directory; {_USE_REDIS}",
}


class InputFile:
    """A seekable file, whose format is recognized by its first bytes. `name` is for messages."""

    def __init__(self, file: BinaryIO, name: str, db: int | None = None) -> None:
        """Read only the keys of database `db`, if one is given."""
        self._file: Final = file
        self.name: Final = name
        self._db: Final = db
        self._is_checked = False
        self.left_out: Collection[str] = ()
        """Phrases for the data that the latest pass has skipped, apart from whole keys."""
        self.size: Final = file.seek(0, os.SEEK_END)
        file.seek(0)
        start = file.read(len(MAGIC))
        self._is_rdb: Final = start.startswith((b"REDIS", b"VALKEY"))
        if not start:
            raise InputError(f"{name} is empty.")
        for mark, description in _OTHER_FORMATS.items():
            if start.startswith(mark):
                raise InputError(f"{name} is {description}.")
        if not self._is_rdb and start.lstrip(b"\xef\xbb\xbf\xfe\xff\0 \t\r\n")[:1] not in b"{[":
            raise InputError(f"{name} is neither an RDB file nor JSON Lines: unexpected data at offset 0.")

    @property
    def position(self) -> int:
        """The number of bytes that the current pass has read."""
        return self._file.tell()

    def contents(self, pattern: str | None = None, db: int | None = None) -> Iterator[Key | Library]:
        """Start a pass over the keys and libraries, or over the keys that a glob or a database selects.

        Reading them, or their values, may raise RdbError or InputError.
        """
        if db is not None:
            return (each for each in self.contents(pattern) if isinstance(each, Key) and each.db == db)
        if pattern is None:
            return self._all()
        selection = Selection(pattern, ((each.db, each.name) for each in self._all() if isinstance(each, Key)))
        return (each for each in self._all() if isinstance(each, Key) and selection.has(each.db, each.name))

    def _all(self) -> Iterator[Key | Library]:
        self._file.seek(0)
        if self._is_rdb:
            self._check_complete()
            source = Source(read=self._file.read, size=self.size)
            found, self.left_out = read_file(source), source.left_out
        else:
            found = self._lines()
        return found if self._db is None else (each for each in found if type(each) is not Key or each.db == self._db)

    def _lines(self) -> Iterator[Key | Library]:
        yield from LineReader(self._file, self.name, is_checked=self._is_checked).contents()
        self._is_checked = True

    def _check_complete(self) -> None:
        """Refuse the base file of an append-only directory, unless nothing was written after it."""
        fields = read_auxiliary_fields(Source(read=self._file.read, size=self.size))
        self._file.seek(0)
        if fields.get("aof-base") == "1" and not _is_whole_directory(Path(self.name)):
            raise InputError(
                f"{self.name} is only the base of an append-only directory, and lacks the writes since the last "
                "rewrite; let Redis load the directory, and import the running server or the RDB file that SAVE writes."
            )


def _is_whole_directory(base: Path) -> bool:
    """Return True if a manifest beside `base` names it as the base file, and all its incremental files are empty."""
    try:
        (manifest,) = matching(base.parent, "*.manifest")
        lines = [shlex.split(line, comments=True) for line in manifest.read_text("utf-8").splitlines()]
        files = [dict(zip(words[::2], words[1::2], strict=True)) for words in lines if words]
        return [each["file"] for each in files if each["type"] == "b"] == [base.name] and not any(
            (base.parent / each["file"]).stat().st_size for each in files if each["type"] == "i"
        )
    except OSError, ValueError, KeyError:
        return False
