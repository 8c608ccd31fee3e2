"""The state of the simple key-value state machine: the map, recent writes for deduplication, and unsaved changes."""

from collections import deque
from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Final, assert_never
from zlib import crc32

from msgspec import json

from actors.snapshots.records import (
    REMEMBERED,
    AppliedWrite,
    Image,
    checksums_name,
    checksums_record,
    remembered_mid,
    term_record,
    value_name,
    writes_record,
)
from messages.entry import Entry, Result, Write
from messages.ids import ClientId, LogIndex
from messages.snapshot import Change, Record
from messages.wire import Get, ReadRequest

NOTHING: Final = LogIndex(0)

WRITES_TOGETHER: Final = 100
"""Maximum number of deduplication entries in one snapshot record, so that the record fits in a datagram."""


class KeyValues:
    """The key-value map, the last applied index, and the records changed since the last snapshot (Raft §7).

    Recent writes are deduplicated, so a client may retry a request whose outcome it does not know (Raft §8).
    """

    def __init__(self, last_included: LogIndex = NOTHING, image: Image | None = None) -> None:
        """Start from the snapshot `image`, taking ownership of it, or start empty."""
        image = image or Image()
        self.last_applied = last_included
        self._last_term = image.last_term
        self._values: Final = image.values
        self._remembered: dict[tuple[ClientId, str], Result] = {}
        """The result of each recent write, by client and request id."""
        self._checksums: dict[tuple[ClientId, str], str] = {}
        """The checksum of each recent write. Older snapshots lack them, so they must not decide what is applied."""
        self._in_order: deque[AppliedWrite] = deque()
        """The writes in `_remembered`, in the order in which they were applied."""
        self._saved: deque[tuple[str, LogIndex]] = deque()
        """The deduplication records in the snapshot: the name and last log index of each."""
        for name, writes in sorted(image.writes):
            self._restore_writes(name, writes, image.checksums.get(checksums_name(name), ()))
        self._begin_changes()

    def _restore_writes(self, name: str, writes: tuple[AppliedWrite, ...], checksums: Sequence[str]) -> None:
        self._saved.append((name, writes[-1][0]))
        for place, write in enumerate(writes):
            if write[0] + REMEMBERED > self.last_applied:
                if len(checksums) == len(writes):
                    self._checksums[write[1:3]] = checksums[place]
                self._remembered[write[1:3]] = write[3] if len(write) == 4 else None
                self._in_order.append(write)

    def _begin_changes(self) -> None:
        self._saved_index = self.last_applied
        self._changed_keys: dict[str, None] = {}
        self._changed_terms: list[Record] = []
        self.changed_bytes = 0

    @property
    def values(self) -> Mapping[str, str]:
        """The current key-value map."""
        return self._values

    @property
    def changed_entries(self) -> int:
        """Number of entries applied since the last snapshot."""
        return self.last_applied - self._saved_index

    def apply(self, entry: Entry) -> bool:
        """Apply the next log entry. Return False if it is a duplicate write, which has no effect."""
        index = self.last_applied = LogIndex(self.last_applied + 1)
        if entry.term > self._last_term:
            self._last_term = entry.term
            self._changed_terms.append(term_record(index, entry.term))
        self._forget(index - REMEMBERED)
        return entry.write is None or self._write(entry.write, index)

    def _forget(self, before: int) -> None:
        """Drop the writes before index `before` from the deduplication table; they can no longer be retried."""
        in_order = self._in_order
        while in_order and in_order[0][0] < before:
            request = in_order.popleft()[1:3]
            self._remembered.pop(request, None)
            self._checksums.pop(request, None)

    def _write(self, write: Write, index: LogIndex) -> bool:
        client, mid, key = write.client, remembered_mid(write.MID), write.key
        if (client, mid) in self._remembered:
            return False
        result = self._execute(write)
        self._changed_keys[key] = None
        self.changed_bytes += write.characters
        self._checksums[client, mid] = _checksum(write)
        self._remembered[client, mid] = result
        self._in_order.append((index, client, mid) if result is None else (index, client, mid, result))
        return True

    def reuses_mid(self, write: Write) -> bool:
        """Return True if a different write is known to have been applied with this client and request id."""
        return self._checksums.get((write.client, remembered_mid(write.MID))) not in {None, _checksum(write)}

    def result_of(self, write: Write) -> Result:
        """Return the result of an applied write's first copy. Raises KeyError if that is no longer remembered.

        Without the first copy's checksum, a put is taken for a copy only while its key has its value.
        """
        is_unconfirmed = write.operation == "put" and self._values.get(write.key) != write.value
        if is_unconfirmed and (write.client, remembered_mid(write.MID)) not in self._checksums:
            raise KeyError(write.MID)
        return self._remembered[write.client, remembered_mid(write.MID)]

    # --- the clients' operations -------------------------------------------------------------------------------

    def _execute(self, write: Write) -> Result:
        """Apply a write, which may change only its own key, and return its result."""
        match write.operation:
            case "put":
                self._values[write.key] = write.value
                return None
            case "cas":
                is_expected = self._values.get(write.key, "") == write.expected
                if is_expected:
                    self._values[write.key] = write.value
                return is_expected
            case _:
                assert_never(write.operation)

    def read(self, request: ReadRequest) -> str:
        """Return the result of a read."""
        match request:
            case Get():
                return self._values.get(request.key, "")
            case _:
                assert_never(request)

    # --- snapshots ---------------------------------------------------------------------------------------------

    def take_changes(self) -> tuple[Change, ...]:
        """Return the record changes that bring the last snapshot up to date, and start a new change set (Raft §7)."""
        values = tuple((value_name(key), self._values.get(key)) for key in self._changed_keys)
        changes = (*self._changed_terms, *values, *self._new_writes(), *self._forgotten_writes())
        self._begin_changes()
        return changes

    def _new_writes(self) -> tuple[Record, ...]:
        """Return the deduplication records for the writes applied since the last snapshot."""
        new = list(takewhile(lambda write: write[0] > self._saved_index, reversed(self._in_order)))[::-1]
        together = [new[start : start + WRITES_TOGETHER] for start in range(0, len(new), WRITES_TOGETHER)]
        records = tuple(writes_record(writes) for writes in together)
        self._saved.extend((name, writes[-1][0]) for (name, _), writes in zip(records, together, strict=True))
        checksums = (
            checksums_record(name, (self._checksums[write[1:3]] for write in writes))
            for (name, _), writes in zip(records, together, strict=True)
        )
        return (*records, *checksums)

    def _forgotten_writes(self) -> tuple[Change, ...]:
        """Return deletions for the deduplication records whose writes have all left the retry window."""
        forgotten: list[Change] = []
        while self._saved and self._saved[0][1] + REMEMBERED <= self.last_applied:
            name, _ = self._saved.popleft()
            forgotten += (name, None), (checksums_name(name), None)
        return tuple(forgotten)


def _checksum(write: Write) -> str:
    return f"{crc32(json.encode(write)):08x}"
