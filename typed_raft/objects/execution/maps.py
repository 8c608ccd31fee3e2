"""The Maps that a method sees."""

from collections import deque
from collections.abc import Iterator
from functools import partial
from itertools import chain
from typing import Final

from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.entries import ABSENT, Entries, Entry
from typed_raft.objects.execution.savepoints import Savepoint
from typed_raft.objects.values.map import Map, SortedMap
from typed_raft.objects.values.sort_keys import AFTER
from typed_raft.objects.versions.schema_record import Placement
from util.latin1 import to_text


class CallMap(Map[object, object]):
    """A Map inside a method."""

    def __init__(self, state: Entries, placement: Placement) -> None:
        assert placement.field.keys is not None
        self._state: Final = state
        self._placement: Final = placement
        self._hash: Final = state.hash_of(placement)
        self._entries: Final = state.entries[placement.slot]
        self._keys: Final = placement.field.keys
        self._index: Final = state.index_of(placement)
        self._growth = 0
        self._added: Final[deque[Entry]] = deque()
        self._walk: Iterator[object] | None = None
        """The candidates for `popitem`: the entries that the call has added, and the rest of one iteration."""

    def _entry(self, key: object) -> Entry:
        entry = self._state.entry(self._placement, self._hash, self._keys.name_of(key))
        if self._keys.is_mixed and entry.value is ABSENT and (name := self._keys.unquoted_name_of(key)) is not None:
            former = self._state.entry(self._placement, self._hash, name)
            return entry if former.value is ABSENT else former
        if entry.value is ABSENT and self._placement.former_keys is not None:
            self._check_missing(key, entry)
        return entry

    def _check_missing(self, key: object, entry: Entry) -> None:
        """Refuse a lookup that finds no entry, if the key may be a new spelling of a stored one."""
        if entry.text is None and (former := self._placement.former_keys) is not None:
            self._refuse_former(self._hash.first_stored(self._keys.other_names(key, former.spellings)))

    def _refuse_former(self, name: str | None) -> None:
        if name is not None:
            raise ObjectError(
                f"{self._placement.field.label} of {self._state.name!r} has keys of a former type: "
                f"{to_text(name):.100} may be the wanted key, with an Enum's value that the class lacks. If newer code "
                "wrote it, upgrade the node. Otherwise declare both members, and move or delete the entry."
            )

    def __getitem__(self, key: object) -> object:
        if (value := self._state.value_of(self._entry(key))) is ABSENT:
            raise KeyError(key)
        return value

    def __contains__(self, key: object) -> bool:
        return self._entry(key).value is not ABSENT

    def __setitem__(self, key: object, value: object) -> None:
        self._state.check_writable()
        entry = self._entry(key)
        if entry.value is ABSENT:
            self._add(key, entry)
        self._state.assign(entry, value)

    def _add(self, key: object, entry: Entry) -> None:
        self._keys.name_of(key, is_new=True)
        if self._state.savepoint is not None:
            self._keep_presence(self._state.savepoint, entry)
        if self._index is not None:
            self._index.add(entry.name)
        self._growth += 1
        self._added.append(entry)

    def _keep_presence(self, savepoint: Savepoint, entry: Entry) -> None:
        """Have the savepoint undo the addition or deletion of an entry."""
        self._state.keep(self, "_growth")
        self._state.keep(entry, "value", "may_inherit")
        if self._index is not None:
            savepoint.undo.append(self._index.undo_for(entry.name, exists=entry.value is not ABSENT))

    def __delitem__(self, key: object) -> None:
        self._state.check_writable()
        entry = self._entry(key)
        if entry.value is ABSENT:
            raise KeyError(key)
        if self._state.savepoint is not None:
            self._keep_presence(self._state.savepoint, entry)
        if self._index is not None:
            self._index.remove(entry.name)
        entry.value, entry.may_inherit = ABSENT, False
        self._growth -= 1

    def __len__(self) -> int:
        self._state.check_running()
        return self._hash.count() + self._growth

    def __iter__(self) -> Iterator[object]:
        """Iterate over the keys, a page at a time. Keys that are added meanwhile are left out."""
        entries = self._entries
        added = [name for name, entry in entries.items() if entry.text is None and entry.value is not ABSENT]
        for name in chain(added, self._hash.names(self._state.check_running)):
            if entries[name].value is not ABSENT if name in entries else not self._hash.is_cleared:
                yield self._keys.key_of(name)

    def popitem(self) -> tuple[object, object]:
        """Remove and return any entry. One iteration serves all calls: a new one would pass the removed entries."""
        while self._added:
            if (key := self._keys.key_of(self._added.popleft().name)) in self:
                return key, self.pop(key)
        for _ in range(2):  # a rollback may have restored entries that the iteration had passed, or removed others
            for key in filter(self.__contains__, self._walk or ()):
                return key, self.pop(key)
            if self._walk is None or len(self):
                self._walk = iter(self)
        raise KeyError("popitem(): the Map is empty")

    def __repr__(self) -> str:
        return f"<Map of {len(self)} entries>"

    def clear(self) -> None:
        """Delete all entries without reading them."""
        self._state.check_writable()
        if (savepoint := self._state.savepoint) is not None:
            for holder in filter(None, (self._hash, self._index)):  # their `clear` only assigns attributes
                self._state.keep(holder, *vars(holder))
            self._state.keep(self, "_growth")
            savepoint.undo.extend((partial(self._entries.update, dict(self._entries)), self._entries.clear))
        self._hash.clear()
        self._entries.clear()
        self._growth = 0
        if self._index is not None:
            self._index.clear()


class CallSortedMap(CallMap, SortedMap[object, object]):
    """A SortedMap inside a method."""

    def peekitem(self, index: int = -1) -> tuple[object, object]:
        """Return the entry at a position. Only those near an end are found by iteration."""
        assert self._index is not None
        if abs(index) < self._index.lookup_cost:
            return super().peekitem(index)
        if not -len(self) <= index < len(self):
            raise IndexError("SortedMap index out of range")
        key = self._keys.key_of(self._index.name_at(index % len(self)))
        return key, self[key]

    def popitem(self, index: int = -1) -> tuple[object, object]:
        """Remove and return the entry at a position."""
        return SortedMap.popitem(self, index)

    def _entry(self, key: object) -> Entry:
        name = self._keys.name_of(key)
        if self._keys.has_aliases and self._index is not None:
            name = self._index.find(self._keys.key_of(name)) or name
        entry = self._state.entry(self._placement, self._hash, name)
        if entry.value is ABSENT and self._placement.former_keys is not None:
            self._check_missing(key, entry)
        return entry

    def _add(self, key: object, entry: Entry) -> None:
        if self._keys.traits.has_times:  # an annotation allows both naive and aware ones
            self._check_comparable(self._keys.key_of(entry.name))
        super()._add(key, entry)

    def _between(self, low: str, high: str, *, reverse: bool) -> Iterator[object]:
        assert self._index is not None
        if (former := self._placement.former_keys) is not None:
            for start in former.prefixes(low, high):
                name = next(self._index.names(start, start + AFTER), None)
                self._refuse_former(None if name is None or self._keys.is_reachable(name) else name)
        return map(self._keys.key_of, self._index.names(low, high, reverse=reverse))

    def __iter__(self) -> Iterator[object]:
        return self.irange()

    def __repr__(self) -> str:
        return f"<SortedMap of {len(self)} entries>"
