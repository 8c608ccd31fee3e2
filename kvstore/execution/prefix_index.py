"""An index that finds the items whose prefix a text starts with, without trying each item."""

from collections import Counter
from collections.abc import Hashable
from typing import Final


class PrefixIndex[Item: Hashable]:
    """Items by prefix. A search costs one dictionary lookup per distinct prefix length."""

    def __init__(self) -> None:
        self._items: Final[dict[str, dict[Item, None]]] = {}
        self._lengths: Final = Counter[int]()
        """The number of prefixes of each length."""

    def add(self, prefix: str, item: Item) -> None:
        """Add an item under a prefix."""
        if prefix not in self._items:
            self._items[prefix] = {}
            self._lengths[len(prefix)] += 1
        self._items[prefix][item] = None

    def remove(self, prefix: str, item: Item) -> None:
        """Remove an item that was added under this prefix."""
        del self._items[prefix][item]
        if not self._items[prefix]:
            del self._items[prefix]
            self._lengths[len(prefix)] -= 1
            if not self._lengths[len(prefix)]:
                del self._lengths[len(prefix)]

    def count(self, prefix: str) -> int:
        """Return the number of items under exactly this prefix."""
        return len(self._items.get(prefix, ()))

    def find(self, text: str) -> list[Item]:
        """Return the items under all prefixes of `text`."""
        found: list[Item] = []
        for length in self._lengths:
            if length <= len(text) and (items := self._items.get(text[:length])):
                found += items
        return found
