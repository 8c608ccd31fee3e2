"""Durable storage: term, vote, log and snapshot in a SQLite database, implementing the actors' `Storage` port."""

from typing import TYPE_CHECKING

from storage.errors import DamageError, StorageError, WrongDirectoryError
from util.lazy_imports import lazy_attributes

if TYPE_CHECKING:
    from storage.files.clock import ClockBound
    from storage.sqlite import SqliteStorage
else:  # a replica without a data directory needs only the errors
    __getattr__ = lazy_attributes(
        __name__, {"storage.files.clock": ["ClockBound"], "storage.sqlite": ["SqliteStorage"]}
    )

__all__ = ["ClockBound", "DamageError", "SqliteStorage", "StorageError", "WrongDirectoryError"]
