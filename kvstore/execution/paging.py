"""The size limit of replies that a client continues with its next call."""

from typing import Final

from messages.kvstore.sizes import PART_BYTES_MAX

PAGE_BYTES_MAX: Final = PART_BYTES_MAX
"""The limit of any reply, so that only one that would otherwise be refused ends early."""


class PageBudget:
    """The space in one reply. A full reply ends early: if the call were refused, each retry would be refused too."""

    def __init__(self) -> None:
        self._bytes = 0

    def admits(self, size: int) -> bool:
        """Count an item of `size` encoded bytes, and return True if it fits. The first always does."""
        is_first = not self._bytes
        self._bytes += size
        return is_first or self._bytes <= PAGE_BYTES_MAX
