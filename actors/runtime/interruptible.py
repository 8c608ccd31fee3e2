"""Iteration and sorting that let other threads run.

A C function such as `dict` or `sorted` holds the GIL until it returns: a quarter of a second for 500,000 records.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator
from itertools import chain, islice
from typing import Final

AT_ONCE: Final = 10_000
"""Maximum number of items that one C call processes."""

_SAMPLE_STRIDE: Final = 100
"""Distance between the names of a sorted run that `sorted_names` samples."""


def interruptible[T](items: Collection[T]) -> Iterable[T]:
    """Return `items`, in slices from a generator if there are many: the interpreter can switch threads in it."""
    return items if len(items) <= AT_ONCE else chain.from_iterable(_slices(items))


def _slices[T](items: Collection[T]) -> Iterator[Iterator[T]]:
    rest = iter(items)
    for _ in range(0, len(items), AT_ONCE):
        yield islice(rest, AT_ONCE)


def sorted_names(names: Collection[str]) -> list[str]:
    """Return `names` sorted. Many are sorted in runs, which are merged piece by piece between sampled bounds."""
    if len(names) <= AT_ONCE:
        return sorted(names)
    runs = [sorted(some) for some in _slices(names)]
    samples = sorted(name for run in runs for name in run[::_SAMPLE_STRIDE])
    merged: list[str] = []
    for bound in samples[:: AT_ONCE // _SAMPLE_STRIDE]:
        piece: list[str] = []
        for run in runs:
            end = bisect_left(run, bound)
            piece += run[:end]
            del run[:end]
        merged += sorted(piece)
    merged += sorted(chain.from_iterable(runs))
    return merged
