"""The size limit of replies that a client continues with its next call."""

from typing import Final

PAGE_BYTES_MAX: Final = 32_000_000
_ITEM_BYTES: Final = 64
"""Upper bound on the bytes around an item in a reply, including the ID of a stream entry."""


class PageBudget:
    """The space in one reply. A full reply ends early: if the call were refused, each retry would be refused too."""

    def __init__(self) -> None:
        self._bytes = 0

    def admits(self, size: int) -> bool:
        """Count an item of `size` bytes, and return True if it fits. The first always does."""
        is_first = not self._bytes
        self._bytes += size + _ITEM_BYTES
        return is_first or self._bytes <= PAGE_BYTES_MAX
