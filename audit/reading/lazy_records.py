"""Base class for record sequences that are too large for memory and are read from disk on demand."""

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import overload

from audit.reading.records import Located


class LazyRecords(Sequence[Located]):
    """A read-only sequence that loads records on access. Subclasses locate the records and decide what to cache."""

    @abstractmethod
    def _at(self, place: int) -> Located:
        """Return the record at index `place`, which the caller has checked to be in range."""

    @abstractmethod
    def _from(self, start: int) -> Iterator[Located]:
        """Iterate over the records from index `start` to the end."""

    @overload
    def __getitem__(self, index: int) -> Located: ...

    @overload
    def __getitem__(self, index: slice) -> list[Located]: ...

    def __getitem__(self, index: int | slice) -> Located | list[Located]:
        """Return one record, or a list of records for a slice."""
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
