"""What the committed log says of a store's records, worked out anew: nothing here is the store's (Raft §7).

Entries hold changes of records, so no command needs to be known. A database is emptied by its next generation, named by
a record `g/DATABASE`; of what keys' records of former generations say (`k/DATABASE.GENERATION/KEY`), nothing is asked.

The record of a hash or a set (`h` or `u` in front) ends with its owner, to whom fields and members belong
(`m/DATABASE.GENERATION/OWNER/MEMBER`). While no key's record names an owner, nothing is asked of these either.
"""

from array import array
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

KEY: Final = "k/"
MEMBER: Final = "m/"
GENERATION: Final = "g/"
SCRIPT: Final = "l/"
USER: Final = "a/"
SETTING: Final = "o/"
MESSAGE: Final = "p/"
"""What is said to whoever listens, and not kept."""

_COLLECTION_TYPES: Final = ("h", "u", "z", "l")
_GONE: Final = 0


class RecordModel:
    """Each record's contents by the index of the entry that brought them, as hashes, so that a long log fits."""

    def __init__(self) -> None:
        self._written: Final[dict[str, tuple[array[int], array[int]]]] = {}
        self._generations: Final[dict[str, tuple[array[int], list[str]]]] = {}
        self._changed: Final[list[tuple[int, str]]] = []
        self._owners: Final = CollectionIds()

    def begin(self, base: int, records: Mapping[str, str | None]) -> None:
        """All that is known is what a snapshot up to `base` says."""
        self._written.clear()
        self._generations.clear()
        self._changed.clear()
        self._owners.clear()
        self.commit(base, records.items())

    def commit(self, index: int, changes: Iterable[tuple[str, str | None]]) -> None:
        """The entry at `index` is committed, and brings these."""
        for name, content in changes:
            if name.startswith(MESSAGE):
                continue
            if name.startswith(KEY):
                self._owners.note(name, content)
            indexes, hashes = self._written.setdefault(name, (array("q"), array("q")))
            indexes.append(index)
            hashes.append(_hash(content))
            self._changed.append((index, name))
            if name.startswith(GENERATION):
                since, generations = self._generations.setdefault(name, (array("q"), []))
                since.append(index)
                generations.append(content or "0")
        self._owners.commit(index)

    def has(self, name: str, content: str | None, index: int) -> bool:
        """Whether a record may say this in a snapshot up to `index`; None: that it is gone."""
        return self._is_over(name, index) or self._at(name, index) == _hash(content)

    def changed(self, after: int, up_to: int) -> set[str]:
        """The records that count and have changed between the two."""
        first = bisect_right(self._changed, after, key=lambda change: change[0])
        last = bisect_right(self._changed, up_to, key=lambda change: change[0])
        return {name for _, name in self._changed[first:last] if not self._is_over(name, up_to)}

    def there(self, index: int) -> Iterator[str]:
        """The records that a snapshot up to `index` must have."""
        return (name for name in self._written if self._at(name, index) != _GONE and not self._is_over(name, index))

    def _at(self, name: str, index: int) -> int:
        indexes, hashes = self._written.get(name, ((), ()))
        count = bisect_right(indexes, index)
        return hashes[count - 1] if count else _GONE

    def _is_over(self, name: str, index: int) -> bool:
        """Whether a record belongs to a generation of its database that has ended, or to an owner without a key."""
        if not name.startswith((KEY, MEMBER)):
            return False
        _, place, rest = name.split("/", 2)
        if name.startswith(MEMBER) and not self._owners.has_key(rest.partition("/")[0], index):
            return True
        db, _, generation = place.partition(".")
        since, generations = self._generations.get(GENERATION + db, ((), ()))
        count = bisect_right(since, index)
        return generation != (generations[count - 1] if count else "0")


class CollectionIds:
    """Which owners a key's record named, behind each entry."""

    def __init__(self) -> None:
        self._named: Final[dict[str, str]] = {}
        """By key's record, the owner that it names now."""
        self._keys: Final[Counter[str]] = Counter()
        self._doubtful: Final[set[str]] = set()
        self._changed: Final[dict[str, array[int]]] = {}
        """By owner, the entries behind which there was a key, and then none, in turns."""

    def clear(self) -> None:
        """Nothing is known."""
        for each in (self._named, self._keys, self._doubtful, self._changed):
            each.clear()

    def note(self, name: str, content: str | None) -> None:
        """An entry changes a key's record."""
        before = self._named.pop(name, None)
        if before is not None:
            self._keys[before] -= 1
            self._doubtful.add(before)
        if content is not None and content.startswith(_COLLECTION_TYPES):
            owner = self._named[name] = content.rpartition(":")[2]
            self._keys[owner] += 1
            self._doubtful.add(owner)

    def commit(self, index: int) -> None:
        """That was all of the entry at `index`."""
        for owner in self._doubtful:
            changed = self._changed.setdefault(owner, array("q"))
            if (self._keys[owner] > 0) != bool(len(changed) % 2):
                changed.append(index)
        self._doubtful.clear()

    def has_key(self, owner: str, index: int) -> bool:
        """Whether a key's record named it behind the entry at `index`."""
        return bool(bisect_right(self._changed.get(owner, ()), index) % 2)


def _hash(content: str | None) -> int:
    return _GONE if content is None else hash(content) or 1
