"""Storage exceptions, and the classification of SQLite errors."""

import sqlite3
from pathlib import Path
from typing import Final

_RESTORE: Final = "restore the directory from a copy that was made after the replica had stopped for the last time"
_REMOVE: Final = "remove it: the replica then restarts as a follower that cannot vote"
_PRIMARY: Final = 0xFF
_DAMAGE: Final = frozenset({sqlite3.SQLITE_ERROR, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB})
"""The error codes that mean corruption. `SQLITE_ERROR` is a missing table, since the statements are valid."""

_IMPOSSIBLE: Final = frozenset({sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_TOOBIG})
"""The error codes that the node's statements cannot cause in an intact database."""

_IOERR_CORRUPTFS: Final = 8458  # Python names it only with SQLite 3.34 or newer
_UNREADABLE: Final = frozenset({sqlite3.SQLITE_IOERR_READ, _IOERR_CORRUPTFS})
"""The extended error codes for a bad sector."""

_GROWTH: Final = frozenset({sqlite3.SQLITE_IOERR_WRITE, sqlite3.SQLITE_IOERR_SHMSIZE})


class StorageError(OSError):
    """The data directory is unusable. The message is one sentence with the reason."""


class WrongDirectoryError(StorageError):
    """The data directory is unsuitable, and choosing another one is a remedy."""

    def __init__(self, problem: str, remedy: str = "use another {}") -> None:
        """Build the message from `problem` and `remedy`, in which `{}` is a placeholder for the word "directory"."""
        self.problem: Final = problem
        self._remedy: Final = remedy
        super().__init__(self.explain("directory"))

    def explain(self, word: str) -> str:
        """Return the error message with `word`, such as a setting's name, in place of "directory" in the remedy."""
        return f"{self.problem}; {self._remedy.format(word)}."


class DamageError(StorageError):
    """Stored data is corrupt: it differs from what was written."""

    fault = ""

    @classmethod
    def of(cls, directory: Path, fault: str) -> DamageError:
        """Build the error for `fault` in `directory`, with advice on recovery."""
        error = cls(f"{directory} is damaged: {fault}; {_RESTORE}, or {_REMOVE}.")
        error.fault = fault
        return error

    def with_remedy(self, remedy: str) -> str:
        """Return the message with `remedy` in place of removing the directory, which only `node.py` supports."""
        return str(self).replace(_REMOVE, remedy)


def is_full(error: sqlite3.Error) -> bool:
    """Return True if SQLite reports a full disk."""
    return _code(error) == sqlite3.SQLITE_FULL


def is_locked(error: sqlite3.Error | UnicodeDecodeError) -> bool:
    """Return True if another process has locked the database."""
    return _code(error) == sqlite3.SQLITE_BUSY


def is_failed_growth(error: sqlite3.Error) -> bool:
    """Return True if a file could not be written or extended. Data that was synced earlier is not affected."""
    return getattr(error, "sqlite_errorcode", None) in _GROWTH


def is_damage(error: sqlite3.Error | UnicodeDecodeError) -> bool:
    """Return True if the error is caused by corrupt or unreadable content, not by a failed write or another process.

    UnicodeDecodeError counts, because SQLite quotes corrupt table names in its messages.
    """
    is_unreadable = getattr(error, "sqlite_errorcode", None) in _UNREADABLE
    return isinstance(error, UnicodeDecodeError) or is_unreadable or _code(error) in _DAMAGE


def fault_of(error: BaseException | None) -> str | None:
    """Describe the corrupt or unreadable data that has caused an error in a running node; None for any other cause."""
    if isinstance(error, DamageError):
        return error.fault
    if isinstance(error, sqlite3.Error | UnicodeDecodeError):
        header_forbids_writes = getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_READONLY
        is_fault = is_damage(error) or header_forbids_writes or _code(error) in _IMPOSSIBLE
        return f"SQLite reports: {error}" if is_fault else None
    return None if error is None else fault_of(error.__cause__)


def _code(error: Exception) -> int | None:
    """Return the primary SQLite result code, or None for an error raised by Python's `sqlite3` module itself."""
    code: int | None = getattr(error, "sqlite_errorcode", None)
    return None if code is None else code & _PRIMARY
