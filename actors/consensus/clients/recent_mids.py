"""The MIDs of recently committed writes, which tell Consensus that a put is certain to take effect (Raft §8)."""

from collections import deque
from typing import Final

from actors.snapshots.records import REMEMBERED
from messages.entry import Entry
from messages.ids import ClientId, LogIndex


class RecentMids:
    """Follows the committed entries. A MID is new if no write within the deduplication window can have had it."""

    def __init__(self) -> None:
        self._last_index: Final[dict[tuple[ClientId, str], int]] = {}
        self._in_order: Final[deque[tuple[int, tuple[ClientId, str]]]] = deque()
        self._next = 1
        self._known_from = 1
        """The first index whose window includes no entry that this replica has received only in a snapshot."""

    def note(self, first: LogIndex, entries: tuple[Entry, ...]) -> set[int]:
        """Record the committed entries from index `first` on, and return the indexes of the writes with a new MID."""
        if first != self._next:
            self._known_from = first + REMEMBERED
        self._next, new = first + len(entries), set()
        for index, entry in enumerate(entries, first):
            if entry.write is not None:
                self._forget(index - REMEMBERED)
                if self.is_new(entry.write.client, entry.write.MID, index):
                    new.add(index)
                request = entry.write.client, entry.write.MID
                self._last_index[request] = index
                self._in_order.append((index, request))
        return new

    def is_new(self, client: ClientId, mid: str, index: int) -> bool:
        """Return True if no entry that was committed so far can have this MID, within the window of `index`."""
        return index >= self._known_from and (client, mid) not in self._last_index

    def _forget(self, before: int) -> None:
        while self._in_order and self._in_order[0][0] < before:
            index, request = self._in_order.popleft()
            if self._last_index[request] == index:
                del self._last_index[request]
