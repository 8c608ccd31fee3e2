"""Paged reads of the current state, by which a change feed client builds or completes its copy of the data.

Keys are read in the order of `SCAN`, which is the same on every node. The client applies every change, so all that its
copy holds is correct at the log index of its last reply, but keys and members may be missing. `Cursor.pending` lists
the ranges of those. Each page fills some of the gaps, and is read at the index up to which the same reply reports
changes. When nothing is pending, the copy equals the state at that index. The node keeps no state between two pages.
"""

from collections.abc import Iterable
from dataclasses import replace
from itertools import groupby
from typing import Final

from kvstore.keyspace.database import Database
from kvstore.keyspace.inline_collections import is_inline, members_in
from kvstore.keyspace.records import STRING
from kvstore.store.change_buffer import encode_item
from messages.kvstore.store import Cursor, ReadChanges
from messages.snapshot import Change
from protocol.feed_cursor import RANGES_MAX
from protocol.scan_cursor import SCAN_POSITIONS, scan, scan_position

PAGE_RECORDS: Final = 1_000
"""Approximate number of keys and members that are read for one page, including keys outside the prefix."""

PAGE_CHARACTERS: Final = 1_000_000
"""Size of a page, in characters, at which no further key or member is added."""


def with_pending(cursor: Cursor, names: Iterable[str]) -> Cursor:
    """Return the cursor with these key records marked to be read again, starting at their first members."""
    pending, member = [*cursor.pending], cursor.member
    for at in map(scan_position, names):
        if pending and at == pending[0][0]:
            member = 0
        elif not any(start <= at < end for start, end in pending):
            start, end = pending.pop() if len(pending) == RANGES_MAX else (at, at + 1)
            pending.append((min(start, at), max(end, at + 1)))
    return replace(cursor, pending=tuple(pending), member=member)


class Page:
    """One page of the keys that the `CHANGES` request `follow` covers; `database` is the state at log index `index`."""

    def __init__(self, database: Database, index: int, follow: ReadChanges) -> None:
        self.items: Final[list[str]] = []
        self._database: Final = database
        self._index: Final = index
        self._protocol: Final = follow.protocol
        self._prefix: Final = database.prefix + follow.prefix
        self._records = 0
        self._characters = 0

    @property
    def _is_full(self) -> bool:
        return self._records >= PAGE_RECORDS or self._characters >= PAGE_CHARACTERS

    def fill(self, cursor: Cursor) -> Cursor:
        """Read the key ranges that the client still lacks until the page is full; return a cursor for the remainder."""
        pending, member = [*cursor.pending], cursor.member
        while pending and not self._is_full:
            start, end = pending.pop(0)
            start, member = self._read_keys(start, end, member)
            if start < end:
                pending.insert(0, (start, end))
        return replace(cursor, pending=tuple(pending), member=member)

    def _read_keys(self, start: int, end: int, member: int) -> tuple[int, int]:
        """Read the keys at scan positions `start` to `end`; return the next key and member positions."""
        names, after = self._database.scan(start, min(end - start, PAGE_RECORDS - self._records))
        for at, same_place in groupby(names, scan_position):
            if at >= end:
                break
            if self._is_full:
                return at, 0
            next_member = self._read_place([*same_place], member if at == start else 0)
            if next_member < SCAN_POSITIONS:
                return at, next_member
        return after, 0

    def _read_place(self, names: list[str], member: int) -> int:
        """Read the keys at one scan position, nearly always one key; return the first unread member's position."""
        unread = SCAN_POSITIONS
        for name in names:
            if name.startswith(self._prefix):
                content = self._database.get(name)
                assert content is not None, "it was listed a moment ago"
                members: list[Change] = []
                if content[0] != STRING:
                    unread = min(unread, self._read_members(content, member, members))
                self._characters += len(name) + len(content)
                key = name[len(self._database.prefix) :]
                self.items.append(encode_item(self._index, key, content, members, self._protocol))
        self._records += len(names)
        return unread

    def _read_members(self, content: str, start: int, found: list[Change]) -> int:
        """Add at least one member, from scan position `start` on, to `found`; return the next one's position."""
        members = members_in(content) if is_inline(content) else self._database.collections.of_key(content)
        count = max(PAGE_RECORDS - self._records, 1)
        names, after = scan([members], start, count) if isinstance(members, dict) else members.scan(start, count)
        for at, same_place in groupby(names, scan_position):
            if found and self._is_full:
                return at
            for name in same_place:
                value = members.get(name) or ""
                found.append((name, value))
                self._records += 1
                self._characters += len(name) + len(value)
        return after if self._is_full else SCAN_POSITIONS
