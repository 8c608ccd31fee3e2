"""Iteration and sorting that let other threads run.

A C function such as `dict` or `sorted` holds the GIL until it returns: a quarter of a second for 500,000 records.
"""

import heapq
from collections.abc import Collection, Iterable
from itertools import islice
from typing import Final, TypeVar

T = TypeVar("T")

AT_ONCE: Final = 10_000
"""Maximum number of items that one C call processes."""


def interruptible(items: Collection[T]) -> Iterable[T]:
    """Return `items`, through a generator if there are many: the interpreter can switch threads in a generator."""
    return items if len(items) <= AT_ONCE else (item for item in items)


def sorted_names(names: Collection[str]) -> list[str]:
    """Return `names` sorted; if there are many, by merging sorted runs."""
    if len(names) <= AT_ONCE:
        return sorted(names)
    rest = iter(names)
    return list(heapq.merge(*(sorted(islice(rest, AT_ONCE)) for _ in range(0, len(names), AT_ONCE))))
