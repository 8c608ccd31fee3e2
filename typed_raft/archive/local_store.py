"""The `FileStore` of a local directory."""

import errno
import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from server.backup.format import BackupError
from storage.schema import sync
from typed_raft.archive.store import File, MissingFileError, NameTakenError, Write
from util.presence import exists
from util.systems import full_sync, is_posix
from util.wording import reason_of

UNFINISHED: Final = ".part"

SYNC_BYTES: Final = 1_000_000
"""Maximum unsynced bytes. A large fsync would stall other users of the disk, such as a node."""


class LocalStore:
    """A directory. Its files are readable only by their owner, since they contain client data."""

    is_remote: Final = False

    def __init__(self, directory: Path) -> None:
        self.directory: Final = directory

    def describe(self, name: str = "") -> str:
        """Return the path of a file, or of the directory."""
        return str(self.directory / name)

    @contextmanager
    def create(self, name: str, subject: str) -> Iterator[Write]:
        """Write a temporary file, and give it its name if the block ends without an error."""
        path = self.directory / name
        # A name of its own: the remains of a killed process do not block the next one.
        part = self.directory / f"{name}.{secrets.token_hex(4)}{UNFINISHED}"
        try:
            _require_absent(path)
            with open(part, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
                yield _SyncingWriter(file).write
                file.flush()
                full_sync(file.fileno())
            _publish(part, path)
        except FileExistsError:
            raise NameTakenError(f"{path} already exists; choose a new file name.") from None
        except OSError as error:
            if error.filename is not None:
                raise BackupError(f"Cannot write {path}: {reason_of(error)}.") from None
            raise BackupError(f"Cannot copy {subject} to {path}: {error.strerror or error}.") from None
        finally:
            with suppress(OSError):
                part.unlink()

    @contextmanager
    def open(self, name: str, *, only_start: bool = False) -> Iterator[_Reader]:  # noqa: ARG002 - needs no hint
        """Read a file. Errors of the block's own I/O pass unchanged."""
        path = self.directory / name
        try:
            file = path.open("rb")
        except OSError as error:
            kind = MissingFileError if isinstance(error, FileNotFoundError) else BackupError
            raise kind(f"Cannot read {path}: {reason_of(error)}.") from None
        with file:
            yield _Reader(file)

    def files(self) -> list[File]:
        """List the directory."""
        found: list[File] = []
        try:
            for path in self.directory.iterdir():
                with suppress(FileNotFoundError):  # a running archiver has just deleted it
                    status = path.stat()
                    found.append(File(self, path.name, status.st_size, status.st_mtime_ns // 1_000_000))
        except OSError as error:
            kind = MissingFileError if isinstance(error, FileNotFoundError) else BackupError
            raise kind(f"Cannot read {self.directory}: {reason_of(error)}.") from None
        return sorted(found, key=lambda each: each.name)

    def delete(self, name: str) -> bool:
        """Delete a file, if it exists."""
        try:
            (self.directory / name).unlink(missing_ok=True)
        except OSError as error:
            raise BackupError(f"Cannot delete {self.directory / name}: {reason_of(error)}.") from None
        return True


def _require_absent(path: Path) -> None:
    if exists(path, follow_symlinks=False):
        raise FileExistsError(errno.EEXIST, path)


def _publish(part: Path, path: Path) -> None:
    """Give a complete file its name, durably, and without replacing another file."""
    try:
        path.hardlink_to(part)
    except OSError:  # the name is taken, or the file system has no hard links
        _require_absent(path)
        part.rename(path)
    try:
        part.unlink(missing_ok=True)
        if is_posix():  # Windows cannot open a directory
            sync(path.absolute().parent)
    except OSError:
        path.unlink()  # a second fsync could succeed without writing anything, so a retry must create the name anew
        raise


class _SyncingWriter:
    """A file writer that syncs every `SYNC_BYTES`."""

    def __init__(self, file: BinaryIO) -> None:
        self._file: Final = file
        self._waiting = 0

    def write(self, data: bytes) -> None:
        """Append `data`, and sync if enough has accumulated."""
        self._file.write(data)
        self._waiting += len(data)
        if self._waiting >= SYNC_BYTES:
            self._waiting = 0
            os.fsync(self._file.fileno())


class _Reader:
    """A file whose read errors name it."""

    def __init__(self, file: BinaryIO) -> None:
        self._file: Final = file

    def read(self, size: int, /) -> bytes:
        """Read `size` bytes; fewer only at the end."""
        try:
            return self._file.read(size)
        except OSError as error:
            raise BackupError(f"Cannot read {self._file.name}: {reason_of(error)}.") from None
