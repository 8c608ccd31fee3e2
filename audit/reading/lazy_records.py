"""Records that are too many for memory: a list of them, to whoever uses it, of which few are there at a time."""

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import overload

from audit.reading.records import Located


class LazyRecords(Sequence[Located]):
    """Reads again what is asked for; where records stand, and what is kept at hand, is known to who derives from it."""

    @abstractmethod
    def _at(self, place: int) -> Located:
        """The record at a place that there is."""

    @abstractmethod
    def _from(self, start: int) -> Iterator[Located]:
        """All records from a place on."""

    @overload
    def __getitem__(self, index: int) -> Located: ...

    @overload
    def __getitem__(self, index: slice) -> list[Located]: ...

    def __getitem__(self, index: int | slice) -> Located | list[Located]:
        """A record, or some that follow one another."""
        if isinstance(index, slice):
            start, stop, step = index.indices(len(self))
            if step != 1:
                return [self[place] for place in range(start, stop, step)]
            return list(islice(self._from(start), max(stop - start, 0)))
        place = index + len(self) if index < 0 else index
        if not 0 <= place < len(self):
            raise IndexError(index)
        return self._at(place)

    def __iter__(self) -> Iterator[Located]:
        return self._from(0)
