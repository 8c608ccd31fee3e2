"""Positions: the record names of list elements, which sort in list order.

A position is 16 hexadecimal digits. One that must fit between two neighbours is extended by a fraction, in groups of
four digits. A fraction never ends in `0000`, so there is always a free position before, after and between any elements.
Where insertions have used up a fraction of 16 digits, the nearby elements get new, evenly spaced positions.
"""

from collections.abc import Iterator
from typing import Final

from kvstore.keyspace.collection_view import CollectionView

_DIGITS: Final = 16
_GROUP: Final = "0000"
FIRST_POSITION: Final = f"{1 << 63:016x}"
"""The position of the first element of a new list: the middle of the range, so that both ends can grow."""
RESPACED_BYTES_MAX: Final = 8_000_000
"""Maximum size of the elements that one insertion moves. Beyond it, the new position gets a longer fraction instead."""
_RECORD_BYTES: Final = 64
_SPARSE: Final = 4096
"""The density threshold for respacing: n neighbouring elements get new, evenly spaced positions only if that leaves
gaps of n times this many positions. An insertion then moves O(log n) elements on average (Dietz and Sleator, 1987).
"""


def step_position(name: str, by: int) -> str:
    """Return the 16-digit position that lies `by` steps from `name`, ignoring any fraction."""
    return f"{int(name[:_DIGITS], 16) + by:016x}"


def step_positions(name: str, by: int, count: int) -> Iterator[str]:
    """Yield `count` 16-digit positions, `by` steps apart, starting with `name`, which has no fraction."""
    first = int(name, 16)
    return (f"{number:016x}" for number in range(first, first + by * count, by))


def insertion(members: CollectionView, index: int, word: str) -> dict[str, str | None]:
    """Return the member changes that insert `word` at `index` of a non-empty list."""
    neighbours = members.order.between(max(index - 1, 0), index + 1)
    if len(neighbours) == 1:
        return {step_position(neighbours[0], 1 if index else -1): word}
    low, high = neighbours
    digits = max(2, -(-max(len(low), len(high)) // _DIGITS)) * _DIGITS
    if _number(high, digits) - _number(low, digits) < 2:
        if (changes := _respaced(members, index, word, digits)) is not None:
            return changes
        digits += _DIGITS
    return {_name((_number(low, digits) + _number(high, digits)) // 2, digits): word}


def _respaced(members: CollectionView, index: int, word: str, digits: int) -> dict[str, str | None] | None:
    """Insert `word` at `index` by spreading out the fewest neighbours that make room; None if they are too large."""
    reach = 1
    while True:
        start, end = max(index - reach, 0), min(index + reach, members.count)
        names = members.order.between(start, end)
        words = [members.get(name) or "" for name in names]
        if sum(map(len, (*names, *words))) + _RECORD_BYTES * len(names) > RESPACED_BYTES_MAX:
            return None
        before = members.order.between(start - 1, start)[0] if start else step_position(names[0], -1)
        after = members.order.between(end, end + 1)[0] if end < members.count else step_position(names[-1], 1)
        low = _number(before, digits)
        gap = (_number(after, digits) - low) // (len(names) + 2)
        if gap >= _SPARSE * len(names):
            words.insert(index - start, word)
            moved = {_name(low + gap * number, digits): each for number, each in enumerate(words, 1)}
            return {**dict.fromkeys(names), **moved}
        reach *= 2


def _number(name: str, digits: int) -> int:
    """Convert a position into an integer of `digits` hexadecimal digits, rounding down."""
    return int(name[:digits].ljust(digits, "0"), 16)


def _name(number: int, digits: int) -> str:
    name = f"{number:0{digits}x}"
    while len(name) > _DIGITS and name.endswith(_GROUP):
        name = name.removesuffix(_GROUP)
    return name
