"""The types of the fields that store each entry as a record of its own."""

from abc import abstractmethod
from collections.abc import Iterator, MutableMapping
from itertools import islice

from typed_raft.objects.values.sort_keys import AFTER, check_comparable, sort_key


class Map[K, V](MutableMapping[K, V]):
    """A mapping whose entries are read and saved one by one, so that a call costs only what it touches.

    Declare it as a field without a default: `balances: Map[str, int]`. It starts empty, and has no defined order.
    """


class SortedMap[K, V](Map[K, V]):
    """A Map in the order of its keys. A range costs what it returns, whatever the size of the map.

    It supports `reversed`, and has `irange`, `peekitem` and `popitem` as in sortedcontainers. The cost of a position
    does not depend on the map's size, but in the middle it grows with the call's own additions and deletions.

    Its keys can be numbers, strings, bytes, UUIDs, dates, times, durations, an `IntEnum` or `StrEnum`, or tuples of
    these. They are compared as in Python, except that times with a time zone are always ordered by their instant.

    An iteration skips keys that are added or deleted meanwhile. Outside a method, it fetches pages, so read a
    consistent range in a query.
    """

    @abstractmethod
    def _between(self, low: str, high: str, *, reverse: bool) -> Iterator[K]:
        """Iterate over the keys whose sort keys are at least `low` and less than `high`."""

    def irange(
        self,
        minimum: K | tuple[object, ...] | None = None,
        maximum: K | tuple[object, ...] | None = None,
        inclusive: tuple[bool, bool] = (True, True),
        reverse: bool = False,
    ) -> Iterator[K]:
        """Iterate over the keys from `minimum` to `maximum`, as in sortedcontainers. None leaves that end open.

        A bound for tuples may be shorter than the keys: `("ann",)` sorts before all keys that start with `"ann"`.
        """
        self._check_comparable(*(each for each in (minimum, maximum) if each is not None))
        low = "" if minimum is None else sort_key(minimum) + ("" if inclusive[0] else AFTER)
        high = AFTER if maximum is None else sort_key(maximum) + (AFTER if inclusive[1] else "")
        return self._between(low, high, reverse=reverse)

    def _check_comparable(self, *keys: object) -> None:
        for first in islice(self._between("", AFTER, reverse=False), 1) if keys else ():
            for key in keys:
                check_comparable(key, first)

    def __reversed__(self) -> Iterator[K]:
        return self.irange(reverse=True)

    def peekitem(self, index: int = -1) -> tuple[K, V]:
        """Return the entry with the greatest key, or with `index=0` the least. Raises IndexError if there is none."""
        for key in islice(self.irange(reverse=index < 0), ~index if index < 0 else index, None):
            return key, self[key]
        raise IndexError("SortedMap index out of range")

    def popitem(self, index: int = -1) -> tuple[K, V]:
        """Remove and return the entry that `peekitem` returns. Raises KeyError if the map is empty."""
        if not self:
            raise KeyError("popitem(): the SortedMap is empty")
        key, value = self.peekitem(index)
        del self[key]
        return key, value
