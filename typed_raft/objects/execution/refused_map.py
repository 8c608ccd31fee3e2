"""A Map whose stored keys have another type than the declared one. Until it is cleared, it refuses every other use."""

from collections.abc import Callable, Iterator
from typing import Final

from typed_raft.objects.values.map import Map


class RefusedMap(Map[object, object]):
    """A stand-in for the Map that `usable` returns, which raises ObjectError before a call of `clear`."""

    def __init__(self, usable: Callable[[], Map[object, object]], clear: Callable[[], None]) -> None:
        self._usable: Final = usable
        self._clear: Final = clear

    def clear(self) -> None:
        """Delete all entries without reading them."""
        self._clear()

    def popitem(self, *index: int) -> tuple[object, object]:
        """Remove and return an entry."""
        return self._usable().popitem(*index)

    def __getattr__(self, name: str) -> object:
        """Return a method of a SortedMap."""
        if name not in {"irange", "peekitem", "_between"}:
            raise AttributeError(name)
        return getattr(self._usable(), name)

    def __getitem__(self, key: object) -> object:
        return self._usable()[key]

    def __setitem__(self, key: object, value: object) -> None:
        self._usable()[key] = value

    def __delitem__(self, key: object) -> None:
        del self._usable()[key]

    def __contains__(self, key: object) -> bool:
        return key in self._usable()

    def __iter__(self) -> Iterator[object]:
        return iter(self._usable())

    def __reversed__(self) -> Iterator[object]:
        return reversed(self._usable())

    def __len__(self) -> int:
        return len(self._usable())
