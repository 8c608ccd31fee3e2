"""The index of a SortedMap during one call: the parts that were read, with the call's own changes.

The entries are in a hash, as those of any Map. The index is a sorted set with one member for each: its sort key and its
name. So it can be built from the hash at any time.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from protocol.objects import NAME_SEPARATOR, ORDER_SUFFIX, Span, Write
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.hashes import Hash
from typed_raft.objects.values.keys import KeyCodec
from typed_raft.objects.values.sort_keys import AFTER, sort_key

FIRST_PAGE: Final = 16
PAGE_MAX: Final = 1024
"""The number of keys in the first read of a range, which doubles with each further read, and its maximum."""

SORTED_MAX: Final = 100_000
REBUILT_MAX: Final = 1000
"""Maximum number of entries that a call sorts by itself if their index is incomplete, and for which it saves that."""

_SCORE: Final = "0"


def incomplete_index(label: str) -> ObjectError:
    """Return the error for a SortedMap that has over `SORTED_MAX` entries, and lacks some in its index."""
    return ObjectError(f"The index of {label} is incomplete: run migrate_object() to build it.")


class OrderIndex:
    """The order of the entries of `hash_`. `label` names the field, and `check` is called before each read."""

    def __init__(self, label: str, hash_: Hash, keys: KeyCodec, check: Callable[[], None], *, is_query: bool) -> None:
        self._label: Final = label
        self._hash: Final = hash_
        self._keys: Final = keys
        self._check: Final = check
        self._is_query: Final = is_query
        self._members: list[str] = []
        """The members that were read or added and not removed, in order."""
        self._loaded: list[str] = []
        """The starts and ends, in turn, of the half-open ranges of which `_members` has all."""
        self._changed: dict[str, str | None] = {}
        self._added: Final[dict[str, int]] = {}
        """The members that the call has added, numbered from 0."""
        self._is_cleared = self._is_checked = False

    def _member(self, name: str) -> str:
        return sort_key(self._keys.key_of(name)) + NAME_SEPARATOR + name

    def names(self, low: str, high: str, *, reverse: bool = False) -> Iterator[str]:
        """Yield the names in a range. Those that are added meanwhile are left out."""
        additions, count = len(self._added), FIRST_PAGE
        while low < high:
            self._check()
            at = bisect_left(self._loaded, high) if reverse else bisect_right(self._loaded, low)
            if at % 2 == 0:
                self._load(Span(low, high, count, reverse))
                count = min(2 * count, PAGE_MAX)
                continue
            start, end = max(low, self._loaded[at - 1]), min(high, self._loaded[at])
            first, last = bisect_left(self._members, start), bisect_left(self._members, end) - 1
            if first > last:
                low, high = (low, start) if reverse else (end, high)
                continue
            member = self._members[last if reverse else first]
            low, high = (low, member) if reverse else (member + "\0", high)
            if self._added.get(member, -1) < additions:
                yield _name(member)

    def find(self, key: object) -> str | None:
        """Return the name of the entry whose key equals `key`."""
        return next(self.names(start := sort_key(key), start + AFTER), None)

    @property
    def lookup_cost(self) -> int:
        """The number of steps of `names` that take about as long as `name_at`, which visits all changes of the call."""
        return 3 * FIRST_PAGE + len(self._changed)

    def name_at(self, rank: int) -> str:
        """Return the name with a zero-based rank, which must exist.

        The stored index finds a member by its rank. The call's own changes shift that, so the rest is a short walk.
        """
        self._check()
        stored_rank = min(rank, self._hash.count() - 1)
        found = None if self._loaded == ["", AFTER] else self._read(Span("", AFTER, 1), max(stored_rank, 0))
        if not found:  # all members are here
            return _name(self._members[rank])
        (start,) = found
        steps = rank - stored_rank
        for member, score in self._changed.items():
            if member < start:
                steps -= (score is not None) - (self._hash.get(_name(member)) is not None)
        walk = self.names(start, AFTER) if steps >= 0 else self.names("", start, reverse=True)
        return next(islice(walk, max(steps, ~steps), None))

    def _read(self, span: Span, skipped: int = 0) -> list[str] | None:
        """Return stored members; or None if the stored index is wrong, and all members were sorted instead."""
        members, size = self._hash.ordered(span, skipped)
        has_times = self._keys.traits.has_times
        has_moved = has_times and any(each != self._member(_name(each)) for each in members)  # by new zones
        if has_moved or size != self._hash.count():
            self._rebuild()
            return None
        self._is_checked = True
        return members

    def _load(self, span: Span) -> None:
        if (members := self._read(span)) is None:
            return
        low, high = span.low, span.high
        if len(members) == span.count:
            low, high = (members[-1], high) if span.is_reversed else (low, members[-1] + "\0")
        part = slice(bisect_left(self._members, low), bisect_left(self._members, high))
        self._members[part] = sorted({*self._members[part], *(each for each in members if each not in self._changed)})
        first, last = bisect_left(self._loaded, low), bisect_right(self._loaded, high)
        self._loaded[first:last] = [low] * (first % 2 == 0) + [high] * (last % 2 == 0)

    def _rebuild(self) -> None:
        if self._hash.count() > SORTED_MAX:
            raise incomplete_index(self._label)
        members = dict.fromkeys(map(self._member, self._hash.names(self._check)), _SCORE) | self._changed
        self._members, self._loaded = sorted(each for each, score in members.items() if score), ["", AFTER]
        self._is_checked = True
        if not self._is_query and self._hash.count() <= REBUILT_MAX:
            self._changed, self._is_cleared = dict.fromkeys(self._members, _SCORE), True

    def is_complete(self) -> bool:
        """Return True if the stored index has as many members as there are stored entries."""
        return self._hash.ordered(Span("", "", 0))[1] == self._hash.count()

    def add(self, name: str) -> None:
        """Note a new entry. A map that is still small gets its missing index now, before it outgrows that."""
        if not self._is_checked and not self.is_complete() and self._hash.count() <= REBUILT_MAX:
            self._rebuild()
        self._is_checked, member = True, self._member(name)
        if member not in self._changed:
            self._added.setdefault(member, len(self._added))
        self._changed[member] = _SCORE
        at = bisect_left(self._members, member)
        self._members[at : bisect_right(self._members, member, at)] = [member]

    def remove(self, name: str) -> None:
        """Note the deletion of an entry."""
        self._changed[member := self._member(name)] = None
        del self._members[bisect_left(self._members, member) : bisect_right(self._members, member)]

    def undo_for(self, name: str, *, exists: bool) -> Callable[[], None]:
        """Return a function that undoes the next `remove` of an entry that exists, or the `add` of one that doesn't."""
        member, changed = self._member(name), self._changed
        was_changed, was_added = member in changed, member in self._added

        def undo() -> None:
            (self.add if exists else self.remove)(name)
            if not was_changed and self._changed is changed:  # a rebuilt index is written as a whole
                del changed[member]
            if not was_added:
                self._added.pop(member, None)

        return undo

    def restore(self, name: str) -> None:
        """Write the member of a stored entry, which the index may lack."""
        self._changed[self._member(name)] = _SCORE

    def clear(self) -> None:
        """Delete all members without reading them."""
        self._members, self._loaded, self._changed = [], ["", AFTER], {}
        self._is_cleared = self._is_checked = True

    def write(self) -> Write | None:
        """Return the changes, if any."""
        field = self._hash.field + ORDER_SUFFIX
        return Write(field, self._changed, self._is_cleared) if self._changed or self._is_cleared else None


def _name(member: str) -> str:
    return member.rpartition(NAME_SEPARATOR)[2]
