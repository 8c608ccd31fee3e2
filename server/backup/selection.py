"""The keys that `--match` selects. A replicated object is selected with all its keys, or not at all."""

from collections.abc import Iterable
from typing import Final

from kvstore.execution.glob import matcher
from protocol.objects import object_of


class Selection:
    """The keys that match a glob, and those of each object whose name or any of whose keys matches it."""

    def __init__(self, pattern: str, keys: Iterable[tuple[int, str]]) -> None:
        """Select among `keys`, which are database numbers and names. Those of no object may be left out."""
        self._matches: Final = matcher(pattern)
        self._objects: Final = {(db, owner) for db, name in keys if (owner := object_of(name)) and self._matches(name)}

    def has(self, db: int, name: str) -> bool:
        """Return True if the key is selected."""
        owner = object_of(name)
        return bool(self._matches(owner or name)) or (db, owner) in self._objects
