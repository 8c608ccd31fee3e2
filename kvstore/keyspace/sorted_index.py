"""A sorted index with rank lookup, and the sort keys that order sorted sets by score and lists by position."""

import re
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterable, Iterator, Mapping
from heapq import merge
from itertools import batched, islice, starmap
from operator import add, neg
from struct import Struct, pack
from typing import Final, TypeAlias

from kvstore.keyspace.records import FIELD_EXPIRIES, LIST, SORTED_SET, STREAM
from util.work import WORK

SortKey: TypeAlias = Callable[[str, str], str]
"""A function from a member's name and value to its sort key: a string that sorts in the collection's order."""

SCORE_LENGTH: Final = 8
"""Length in characters of the encoded score that precedes the member name in a sorted set's sort key."""
MAX_SUFFIX: Final = "\uffff"
"""An upper-bound suffix: `prefix + MAX_SUFFIX` sorts after every Latin-1 string that starts with `prefix`."""

_NUMBER: Final = Struct(">d")
_SCORES: Final = re.compile(f".{{{SCORE_LENGTH}}}", re.DOTALL)
_SIGN: Final = 0x80
_INVERTED: Final = bytes(reversed(range(256)))
_CHUNK_MAX: Final = 1024
_CHUNK_MIN: Final = 128
_MERGED_MIN: Final = 32
"""Minimum number of new strings for which merging them with a chunk is faster than inserting each."""
_RUN_MAX: Final = 20_000
"""Maximum number of strings in one call of `sorted`, which holds the GIL throughout."""


class SortedIndex:
    """A sorted sequence of distinct strings, stored in chunks of up to 1,024 so that an update touches only one chunk.

    `view` returns a copy-on-write copy, which copies a chunk when it first changes it. A view is valid only until the
    original index changes.
    """

    __slots__ = ("_chunks", "_lasts", "_own", "count")

    def __init__(self) -> None:
        self.count = 0
        """The number of strings in the index."""
        self._chunks: list[list[str]] = []
        self._lasts: list[str] = []
        """The last string of each chunk, for bisection."""
        self._own: set[int] | None = None
        """In a view, the `id()` of each chunk that it has copied and may mutate; None in the original index."""

    @classmethod
    def of(cls, texts: list[str]) -> SortedIndex:
        """Build an index from strings that are already sorted and distinct."""
        made = cls()
        made.count = len(texts)
        for chunk in batched(texts, _CHUNK_MAX, strict=False):
            made._insert(len(made._chunks), list(chunk))
        return made

    def view(self) -> SortedIndex:
        """Return a copy-on-write copy, for uncommitted changes."""
        made = SortedIndex()
        made.count, made._own = self.count, set()
        made._chunks, made._lasts = self._chunks.copy(), self._lasts.copy()
        return made

    def update(self, removed: Iterable[str], added: list[str]) -> None:
        """Remove strings that are in the index, and insert strings that are not in it yet."""
        for text in removed:
            self.remove(text)
        if len(added) < _MERGED_MIN:
            for text in added:
                self.add(text)
        else:
            for run in batched(added, _RUN_MAX, strict=False):
                self._add_sorted(sorted(run))

    def _add_sorted(self, texts: list[str]) -> None:
        """Insert sorted strings. Where many belong into one chunk, merge them with it, and divide the result anew."""
        self.add(texts[0])  # so that there is a chunk
        start = 1
        while start < len(texts):
            at = min(bisect_left(self._lasts, texts[start]), len(self._chunks) - 1)
            end = len(texts) if at == len(self._chunks) - 1 else bisect_right(texts, self._lasts[at], start)
            if end - start < _MERGED_MIN:
                for text in texts[start:end]:
                    self.add(text)
            else:
                merged = sorted(self._chunks[at] + texts[start:end])
                self.count += end - start
                self._drop(at)
                parts = -(-len(merged) // _CHUNK_MAX)
                for part in range(parts):
                    self._insert(at + part, merged[len(merged) * part // parts : len(merged) * (part + 1) // parts])
            start = end

    def add(self, text: str) -> None:
        """Insert a string that is not in the index yet."""
        self.count += 1
        if not self._chunks:
            self._insert(0, [text])
            return
        at = bisect_left(self._lasts, text, 0, len(self._chunks) - 1)
        chunk = self._writable_chunk(at)
        insort(chunk, text)
        self._lasts[at] = chunk[-1]
        if len(chunk) > _CHUNK_MAX:
            self._split(at, chunk)

    def remove(self, text: str) -> None:
        """Remove a string that is in the index."""
        self.count -= 1
        at = bisect_left(self._lasts, text)
        chunk = self._writable_chunk(at)
        del chunk[bisect_left(chunk, text)]
        if chunk:
            self._lasts[at] = chunk[-1]
        if len(chunk) < _CHUNK_MIN:
            self._join(at, chunk)

    def _writable_chunk(self, at: int) -> list[str]:
        """Return a chunk for mutation; a view copies it first if it is still shared."""
        chunk = self._chunks[at]
        if self._own is not None and id(chunk) not in self._own:
            chunk = self._chunks[at] = chunk.copy()
            self._own.add(id(chunk))
        return chunk

    def _insert(self, at: int, chunk: list[str]) -> None:
        self._chunks.insert(at, chunk)
        self._lasts.insert(at, chunk[-1])
        if self._own is not None:
            self._own.add(id(chunk))

    def _drop(self, at: int) -> None:
        """Remove a chunk and forget its `id()`, which Python may reuse for another list."""
        chunk = self._chunks.pop(at)
        del self._lasts[at]
        if self._own is not None:
            self._own.discard(id(chunk))

    def _split(self, at: int, chunk: list[str]) -> None:
        half = chunk[_CHUNK_MAX // 2 :]
        del chunk[_CHUNK_MAX // 2 :]
        self._lasts[at] = chunk[-1]
        self._insert(at + 1, half)

    def _join(self, at: int, chunk: list[str]) -> None:
        """Merge an undersized chunk into its predecessor, if there is one; drop the chunk if it is empty."""
        if at and chunk:
            before = self._writable_chunk(at - 1)
            before += chunk
            self._lasts[at - 1] = before[-1]
            self._drop(at)
            if len(before) > _CHUNK_MAX:
                self._split(at - 1, before)
        elif not chunk:
            self._drop(at)

    def count_before(self, text: str) -> int:
        """Count the strings that sort before `text`, which need not be in the index."""
        at = bisect_left(self._lasts, text)
        if at == len(self._chunks):
            return self.count
        return sum(map(len, islice(self._chunks, at))) + bisect_left(self._chunks[at], text)

    def between(self, start: int, end: int) -> list[str]:
        """Return the strings with zero-based ranks from `start` (inclusive) to `end` (exclusive)."""
        end = min(end, self.count)
        if start >= end:
            return []
        WORK.units += end - start
        at, number = self._find(start)
        found = self._chunks[at][number : number + end - start]
        while len(found) < end - start:
            at += 1
            found += self._chunks[at][: end - start - len(found)]
        return found

    @property
    def first(self) -> str:
        """The smallest string. The index must not be empty."""
        return self._chunks[0][0]

    @property
    def last(self) -> str:
        """The largest string. The index must not be empty."""
        return self._lasts[-1]

    def ascending(self, low: str, high: str) -> Iterator[str]:
        """Yield the strings from `low` to `high`, both inclusive. The index must not change meanwhile."""
        for at in range(bisect_left(self._lasts, low), len(self._chunks)):
            chunk = self._chunks[at]
            for number in range(bisect_left(chunk, low), bisect_right(chunk, high)):
                WORK.units += 1
                yield chunk[number]
            if chunk[-1] >= high:
                return

    def descending(self, low: str, high: str) -> Iterator[str]:
        """Yield the strings from `high` down to `low`, both inclusive. The index must not change meanwhile."""
        for at in reversed(range(min(bisect_left(self._lasts, high) + 1, len(self._chunks)))):
            chunk = self._chunks[at]
            for number in reversed(range(bisect_left(chunk, low), bisect_right(chunk, high))):
                WORK.units += 1
                yield chunk[number]
            if chunk[0] <= low:
                return

    def count_between(self, low: str, high: str) -> int:
        """Count the strings from `low` (inclusive) to `high` (exclusive), visiting only the chunks that hold them."""
        chunks = self._chunks[bisect_left(self._lasts, low) : bisect_left(self._lasts, high) + 1]
        if not chunks:
            return 0
        return sum(map(len, chunks[:-1])) - bisect_left(chunks[0], low) + bisect_left(chunks[-1], high)

    def _find(self, number: int) -> tuple[int, int]:
        """Return the chunk and offset of a rank. The search starts from the nearer end, where queues are pushed and
        popped.
        """
        if 2 * number < self.count:
            for at, chunk in enumerate(self._chunks):
                if number < len(chunk):
                    return at, number
                number -= len(chunk)
        left = self.count - number
        for at in range(len(self._chunks) - 1, -1, -1):
            left -= len(self._chunks[at])
            if left <= 0:
                return at, -left
        raise IndexError(number)

    def forget(self, count: int) -> None:
        """Free at least `count` strings, or all that remain. The index must not be queried afterwards."""
        while self._chunks and count > 0:
            count -= len(self._chunks.pop())


def sorted_in_runs[Sortable: (str, tuple[str, str], tuple[float, str], tuple[float, int])](
    items: Iterator[Sortable],
) -> Iterator[Sortable]:
    """Sort any number of items without keeping other threads from running."""
    return merge(*iter(lambda: sorted(islice(items, _RUN_MAX)), []))


def encode_score(score: float) -> str:
    """Encode a score as eight characters whose string order equals the numeric order; they start a sort key."""
    # A positive score gets its sign bit set, and a negative one all bits inverted. `-score` would miss the integer 0.
    negated = _NUMBER.pack(-1.0 * score)
    return (negated if negated[0] & _SIGN else _NUMBER.pack(score).translate(_INVERTED)).decode("latin-1")


def index_of(sort_key: SortKey | None, members: Mapping[str, str]) -> SortedIndex:
    """Build the index of a few members. A command does that for each small collection whose order it needs."""
    if sort_key is _by_name:
        keys = [*members]
    elif sort_key is _by_score and "-" not in "".join(members.values()):  # `encode_score` for all at once
        scores = pack(f">{len(members)}d", *map(neg, map(float, members.values()))).decode("latin-1")
        keys = [*map(add, _SCORES.findall(scores), members)]
    else:
        keys = [*starmap(sort_key, members.items())] if sort_key else []
    keys.sort()
    return SortedIndex.of(keys)


def changed_keys(
    sort_key: SortKey, before: Mapping[str, str | None], after: Mapping[str, str | None]
) -> tuple[list[str], list[str]]:
    """Return the sort keys to remove and to add when members change from their values in `before` to those in `after`.

    None stands for a member that does not exist.
    """
    removed, added = [], []
    for name, old in before.items():
        content = after[name]
        old_key = None if old is None else sort_key(name, old)
        new_key = None if content is None else sort_key(name, content)
        if old_key != new_key:
            if old_key is not None:
                removed.append(old_key)
            if new_key is not None:
                added.append(new_key)
    return removed, added


def members_between(order: SortedIndex, start: int, end: int) -> list[str]:
    """Return the members with ranks from `start` (inclusive) to `end` (exclusive), in an index sorted by score."""
    return [key[SCORE_LENGTH:] for key in order.between(start, end)]


def count_up_to(order: SortedIndex, score: float) -> int:
    """Count the members whose score is at most `score`, in an index that is sorted by score."""
    return order.count_before(encode_score(score) + MAX_SUFFIX)


def _by_score(name: str, content: str) -> str:
    return encode_score(float(content)) + name


def _by_name(name: str, content: str) -> str:  # noqa: ARG001 - the signature of a `SortKey`
    return name


_SORT_KEYS: Final[dict[str, SortKey]] = {
    SORTED_SET: _by_score,
    FIELD_EXPIRIES: _by_score,
    LIST: _by_name,
    STREAM: _by_name,
}


def sort_key_of(collection_id: str) -> SortKey | None:
    """Return the sort key function for a collection ID or type code; None for hashes and sets, which are unordered."""
    return _SORT_KEYS.get(collection_id[:1])
