"""The savepoint of a command that another method calls. If the command raises, its changes are undone.

Values are restored in place, because the calling method may hold references to them. A savepoint records only the
values that the command reads or gets as arguments, so its cost does not depend on what the call has used before.
Only an argument that it cannot look into, such as a generator, makes it record them all.
"""

from collections import deque
from collections.abc import Callable, Iterable
from enum import Enum
from functools import cache
from itertools import accumulate, chain, compress, repeat
from operator import is_
from types import FrameType, FunctionType
from typing import Any, Final
from uuid import UUID

from typed_raft.objects.map import Map
from typed_raft.objects.records import attributes_of, slots_of

_UNSET: Final = object()
"""The content of a slot that has no value."""

_DICT_VIEWS: Final[tuple[type, ...]] = (type({}.keys()), type({}.values()), type({}.items()))


class Savepoint:
    """The means to undo the changes since one moment.

    `outer` is the savepoint of the enclosing command, if any. `used` returns all values that the call has used so far.
    """

    def __init__(self, outer: "Savepoint | None", used: Callable[[], list[object]]) -> None:
        self.outer: Final = outer
        self._used: Callable[[], list[object]] = used
        self.undo: Final[list[Callable[[], object]]] = []
        """The functions that each undo one change of the call's own records, oldest first."""
        self._images: Final[list[_Image]] = []
        self._recorded: Final[set[int]] = set()
        """The identities of the objects in the images."""

    def watch(self, values: list[object]) -> None:
        """Record the present content of values, at every depth, unless it is already recorded.

        Objects of one class are recorded together by built-in functions, which is several times faster than a loop.
        """
        if self.outer is not None:
            self.outer.watch(values)
        waiting = [values]
        while waiting:
            parts = waiting.pop()
            for cls in (classes := set(map(type, parts))):
                if (kind := _image_class(cls)) is None:
                    if _hides_values(cls):
                        waiting.append(self._used())
                        self._used = list  # values that the command reads from now on are watched then
                    continue
                group = parts if len(classes) == 1 else [*compress(parts, map(is_, map(type, parts), repeat(cls)))]
                if not self._recorded.isdisjoint(map(id, group)):
                    group = [each for each in group if id(each) not in self._recorded]
                if group:
                    self._recorded.update(map(id, group))
                    self._images.append(image := kind(group))
                    waiting += image.columns
                    if kind is not _Records and cls.__dictoffset__:  # a subclass of a collection may have attributes
                        waiting.append([*map(vars, group)])

    def release(self) -> None:
        """Keep the changes. The enclosing savepoint can still undo them."""
        if self.outer is not None:
            self.outer.undo.extend(self.undo)

    def roll_back(self) -> None:
        """Undo the changes."""
        for undo in reversed(self.undo):
            undo()
        for image in self._images:
            image.restore()


def may_catch(frame: FrameType | None) -> bool:
    """Return True if the application's code has a `try` or `with` statement between a frame and its enclosing command.

    Otherwise an exception ends that command too, and no savepoint is needed.
    """
    while frame is not None and not frame.f_code.co_exceptiontable:
        frame = frame.f_back
    return frame is None or frame.f_globals.get("__package__") != __package__


def _is_same(first: list[object], second: list[object]) -> bool:
    return len(first) == len(second) and all(map(is_, first, second))


class _Image:
    """The direct parts that some objects of one class had at one moment, in `columns`."""

    def __init__(self, objects: list[Any]) -> None:
        self._objects: Final = objects
        self.columns: Final = self._read()

    def _read(self) -> list[list[Any]]:
        raise NotImplementedError

    def restore(self) -> None:
        """Put the parts back into the objects that have changed."""
        raise NotImplementedError


class _Records(_Image):
    """Records, with a column for each slot and one for their `__dict__`, which pydantic may replace."""

    def _names(self) -> list[str]:
        cls = type(self._objects[0])
        return [*slots_of(cls), *["__dict__"] * (cls.__dictoffset__ != 0)]

    def _read(self) -> list[list[Any]]:
        return [list(map(getattr, self._objects, repeat(name), repeat(_UNSET))) for name in self._names()]

    def restore(self) -> None:
        slots = slots_of(type(self._objects[0]))
        for name, before, now in zip(self._names(), self.columns, self._read(), strict=True):
            for record, old, new in () if _is_same(before, now) else zip(self._objects, before, now, strict=True):
                if old is new:
                    continue
                if name not in slots:
                    object.__setattr__(record, name, old)
                elif old is _UNSET:
                    slots[name].__delete__(record)
                else:
                    slots[name].__set__(record, old)


class _Sequences(_Image):
    """Collections, with their elements one after another in a column."""

    def __init__(self, objects: list[Any]) -> None:
        super().__init__(objects)
        self._lengths: Final = list(map(len, objects))

    def _read(self) -> list[list[Any]]:
        return [list(chain.from_iterable(self._objects))]

    def restore(self) -> None:
        now = type(self)(self._objects)
        if now._lengths == self._lengths and all(map(_is_same, self.columns, now.columns)):
            return
        for collection, before, after in zip(self._objects, self._split(), now._split(), strict=True):
            if not all(map(_is_same, before, after)):
                self._refill(collection, before)

    def _split(self) -> Iterable[list[list[Any]]]:
        for length, end in zip(self._lengths, accumulate(self._lengths), strict=True):
            yield [column[end - length : end] for column in self.columns]

    def _refill(self, collection: Any, columns: list[list[Any]]) -> None:  # noqa: ANN401  # any mutable sequence
        collection.clear()
        collection.extend(columns[0])


class _Views(_Sequences):
    def restore(self) -> None:
        """Do nothing: only the elements can be changed through a view of a dict."""


class _Sets(_Sequences):
    def _refill(self, collection: set[object], columns: list[list[Any]]) -> None:
        kept = set(map(id, columns[0]))
        collection.difference_update([each for each in collection if id(each) not in kept])
        collection.update(columns[0])


class _Dicts(_Sequences):
    def _read(self) -> list[list[Any]]:
        return [*super()._read(), list(chain.from_iterable(map(type(self._objects[0]).values, self._objects)))]

    def _refill(self, collection: dict[object, object], columns: list[list[Any]]) -> None:
        """Restore keys and values in their order. Keys that are in place stay, as the caller may iterate over them."""
        (keys, values), now = columns, list(collection)
        same = next((at for at, pair in enumerate(zip(keys, now, strict=False)) if not is_(*pair)), len(keys))
        for key in now[same:]:
            del collection[key]
        for key, each in zip(keys, values, strict=True):
            collection[key] = each  # noqa: PERF403  # `update` of a Counter adds


@cache
def _hides_values(cls: type) -> bool:
    """Return True for a generator, a closure or a plain object, through which a command may reach any value."""
    if issubclass(cls, str | bytes | range | Enum | UUID) or cls.__module__.startswith(f"{__package__}."):
        return False
    return issubclass(cls, Iterable | Callable) or cls.__dictoffset__ != 0 or hasattr(cls, "__slots__")


@cache
def _image_class(cls: type) -> type[_Image] | None:
    """Return how the instances of a class are recorded; None if they are immutable or no part of a stored value."""
    if issubclass(cls, dict):
        return _Dicts
    if issubclass(cls, list | deque | bytearray | tuple | frozenset):  # the last two never differ from their image
        return _Sequences
    if issubclass(cls, set):
        return _Sets
    if issubclass(cls, _DICT_VIEWS):
        return _Views
    # A model can store any class for which it has a serializer, provided that its instances compare by value.
    is_value = isinstance(cls.__eq__, FunctionType) and not issubclass(cls, Map | UUID)
    is_record = attributes_of(cls) is not None or hasattr(cls, "__get_pydantic_core_schema__")
    return _Records if is_record or is_value else None
