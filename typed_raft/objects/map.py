"""The type of a field that stores each entry as a record of its own."""

from collections.abc import MutableMapping
from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")


class Map(MutableMapping[K, V]):
    """A mapping whose entries are read and saved one by one, so that a call costs only what it touches.

    Declare it as a field without a default: `balances: Map[str, int]`. It starts empty, and has no defined order.
    """
