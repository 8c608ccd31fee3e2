"""Bulk deletions: a log entry's form for more deletions than fit into a message by name, from data version 13 on.

The change `d/m/0.0/l1241.0/` deletes members of one collection, and `d/k/0.0/` keys of one database. Its content is a
bitmap in hexadecimal. Bit n, counted from the lowest bit of the first byte, stands for the nth record, in name order,
that has this prefix before the entry. Bulk deletions come first in their entry, and never reach a snapshot.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from heapq import merge
from itertools import chain, islice, takewhile
from typing import Final, Protocol

from actors.runtime.interruptible import interruptible
from kvstore.keyspace.records import BULK_DELETION, KEY, MEMBER
from messages.kvstore.sizes import change_bytes
from messages.snapshot import Change

_SORTED_AT_ONCE: Final = 50_000
"""Number of names that are sorted in one call, during which no other thread runs."""

_OVERHEAD_BYTES: Final = 100
"""Upper bound on the bytes of a bulk deletion in a message, without its bitmap."""


class Records(Protocol):
    """The committed records, as `Keyspace` offers them."""

    def content(self, name: str) -> str | None:
        """Return the content of a record, if it exists."""

    def names_with(self, prefix: str) -> Iterator[str]:
        """Iterate over the record names with the prefix of a database's keys or of a collection's members."""

    def count_with(self, prefix: str) -> int:
        """Count these names."""


def saved_bytes(changes: Iterable[Change], keyspace: Records) -> int:
    """Return a lower bound on the bytes by which `pack` shrinks these changes."""
    return sum(saved for _, _, saved in _groups(changes, keyspace))


def pack(changes: tuple[Change, ...], keyspace: Records) -> tuple[Change, ...]:
    """Return the same changes with bulk deletions wherever those are smaller. `keyspace` is the state before them."""
    packed: list[Change] = []
    covered: set[str] = set()
    for prefix, names, _ in _groups(changes, keyspace):
        covered.update(interruptible(names))
        bitmap = bytearray(keyspace.count_with(prefix) // 8 + 1)
        for number, name in enumerate(_in_order(keyspace.names_with(prefix))):
            if name in covered:
                bitmap[number // 8] |= 1 << number % 8
        packed.append((BULK_DELETION + prefix, bitmap.hex()))
    return (*packed, *(change for change in changes if change[0] not in covered))


def is_packed(changes: tuple[Change, ...]) -> bool:
    """Return True if an entry with these changes has bulk deletions."""
    return bool(changes) and changes[0][0].startswith(BULK_DELETION)


def unpack(changes: tuple[Change, ...], names_with: Callable[[str], Iterable[str]]) -> tuple[Change, ...]:
    """Return an entry's changes with each deletion by name. `names_with` lists the records before it, by prefix."""
    if not is_packed(changes):
        return changes
    packed = list(takewhile(lambda change: change[0].startswith(BULK_DELETION), changes))
    deleted: list[Change] = []
    for bulk, content in packed:
        bitmap, names = bytes.fromhex(content or ""), _in_order(names_with(bulk.removeprefix(BULK_DELETION)))
        deleted += ((name, None) for number, name in enumerate(names) if bitmap[number // 8] >> number % 8 & 1)
    return tuple(chain(deleted, changes[len(packed) :]))


def _groups(changes: Iterable[Change], keyspace: Records) -> Iterator[tuple[str, list[str], int]]:
    """Yield each prefix for which a bulk deletion is smaller, with the deleted names and the bytes saved."""
    deleted = defaultdict[str, list[str]](list)
    for name, content in changes:
        if content is None and name.startswith((KEY, MEMBER)) and keyspace.content(name) is not None:
            end = name.index("/", len(KEY))
            deleted[name[: (end if name.startswith(KEY) else name.index("/", end + 1)) + 1]].append(name)
    for prefix, names in deleted.items():
        saved = sum(change_bytes((name, None)) for name in names) - keyspace.count_with(prefix) // 4 - _OVERHEAD_BYTES
        if saved > 0:
            yield prefix, names, saved


def _in_order(names: Iterable[str]) -> Iterator[str]:
    left = iter(names)
    return merge(*iter(lambda: sorted(islice(left, _SORTED_AT_ONCE)), []))
