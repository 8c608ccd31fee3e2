"""The interface to the place where an archive or a backup is kept: a local directory, or a prefix in an S3 bucket."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol, TypeAlias

from server.backup.format import BackupError, Readable

Write: TypeAlias = Callable[[bytes], object]


class MissingFileError(BackupError):
    """The file does not exist."""


class NameTakenError(BackupError):
    """A file of that name exists. After a failed `create`, it may be the caller's own."""


class ColdFileError(BackupError):
    """The file is in cold storage, and cannot be read until it is restored there."""


class UnavailableError(BackupError):
    """The store did not reply, or refused the request. This says nothing about the file, which may be intact."""


class DeniedError(UnavailableError):
    """The credentials do not permit the request."""


class FileStore(Protocol):
    """A flat set of files that never change. All methods raise BackupError, and may be called from several threads."""

    @property
    def is_remote(self) -> bool:
        """True if each request takes a round trip, and may be charged for."""

    def describe(self, name: str = "") -> str:
        """Return the path or URL of a file, or of the store itself, for messages."""

    def create(self, name: str, subject: str) -> AbstractContextManager[Write]:
        """Write a new file, which appears whole and durable when the block ends. `subject` names its data in errors.

        Raises NameTakenError instead of replacing a file. After any other error, the whole file may exist.
        """

    def open(self, name: str, *, only_start: bool = False) -> AbstractContextManager[Readable]:
        """Read a file. `only_start` is a hint that little of it will be read. Raises MissingFileError."""

    def files(self) -> list[File]:
        """List all files, in the order of their names. Raises rather than return only some."""

    def delete(self, name: str) -> bool:
        """Delete a file, if it exists. Return False if it is no longer listed, but the store keeps its data."""


class File(NamedTuple):
    """A file as it was listed. `modified_ms` is a Unix time by the store's clock."""

    store: FileStore
    name: str
    size: int
    modified_ms: int

    def __str__(self) -> str:
        return self.store.describe(self.name)
