"""The committed records of the script cache, with their total size and their order of use."""

from collections import OrderedDict
from typing import Final


class ScriptTable:
    """Script records by name.

    The order of use is not replicated, because running a script would then need a log entry. Only the leader acts on
    it, and its evictions are ordinary deletions in the log. A new leader starts with the order of caching.
    """

    def __init__(self) -> None:
        self.records: Final[dict[str, str]] = {}
        self.bytes = 0
        self._by_use: Final[OrderedDict[str, None]] = OrderedDict()

    def put(self, name: str, content: str | None) -> None:
        """Set or remove a record."""
        self.bytes += len(content or "") - len(self.records.pop(name, ""))
        self._by_use.pop(name, None)
        if content is not None:
            self.records[name], self._by_use[name] = content, None

    def touch(self, name: str) -> None:
        """Mark a record as the most recently used, if it is committed."""
        if name in self._by_use:
            self._by_use.move_to_end(name)

    def least_recently_used(self) -> str | None:
        """Return the name of the record that is next to be evicted; None if there is no record."""
        return next(iter(self._by_use), None)
