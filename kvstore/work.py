"""A deterministic measure of the work that commands do, because actors have no clock."""

import threading
from collections.abc import Collection, Iterable
from typing import Final, TypeVar

_T = TypeVar("_T")
_UNINTERRUPTED_MAX: Final = 10_000

BYTES_PER_UNIT: Final = 1024
"""Number of bytes whose copying counts as one unit of work."""


class WorkMeter(threading.local):
    """The units of work done on this thread. Only the difference between two readings in one handler has a meaning.

    A unit is one visit to a key or member, which takes roughly a microsecond.
    """

    units = 0


WORK: Final = WorkMeter()


def interruptible(items: Collection[_T]) -> Iterable[_T]:
    """Prepare items for a built-in such as `dict`, which holds the GIL unless a generator lets other threads run."""
    return items if len(items) <= _UNINTERRUPTED_MAX else (item for item in items)
