"""Durable storage: term, vote, log and snapshot in a SQLite database, implementing the actors' `Storage` port."""

from storage.errors import DamageError, StorageError, WrongDirectoryError
from storage.files.clock import ClockBound
from storage.sqlite import SqliteStorage

__all__ = ["ClockBound", "DamageError", "SqliteStorage", "StorageError", "WrongDirectoryError"]
