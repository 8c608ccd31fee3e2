"""The savepoint of a command that another method calls. If the command raises, its changes are undone.

Values are restored in place, because the calling method may hold references to them. A *partial* savepoint records the
command's arguments, and each stored value when the command reads it. A *complete* one also records all stored values
that anything else holds, because the command may reach them through a closure, a cache or a global variable.
"""

import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from functools import cache, partial
from itertools import accumulate, chain, compress, count, repeat
from operator import is_
from traceback import walk_tb
from types import FunctionType
from typing import Any, Final, Literal, TypeAlias, TypeVar
from uuid import UUID
from weakref import getweakrefcount

from typed_raft.objects.execution.rollback import has_displaced_loop
from typed_raft.objects.values.map import Map
from typed_raft.objects.values.records import attributes_of, slots_of

_T = TypeVar("_T")
Origin: TypeAlias = Literal["argument", "stored", "new"]
"""Where a savepoint has found a value. No loop of the caller can be in a new one, which the command has read first."""

_UNSET: Final = object()
"""The content of a slot that has no value."""

_EAGER_SIZE: Final = 4000
_EAGER_SUCCESSES: Final = 1000
_HELD_SIZE: Final = 200_000
_HELD_SIZE_PER_COMMAND: Final = 50
_TRIAL_RUN: Final = 3
_LAST_RUN: Final = 6
_CHUNK: Final = 64

_EMPTY: Final = ()
_UNSHARED: Final = max(map(sys.getrefcount, [object()])) + 1
"""The reference count that `is_held` sees for an object with one owner."""


class Restart(BaseException):
    """A command has raised and cannot be undone. The call runs again or fails, even if a method catches this."""


class Savepoints:
    """The choice of the nested commands, by their numbers, that get a savepoint in one run of a call.

    A run counts only if each command that raised was undone. Otherwise the next run has savepoints for those commands
    too. As most commands succeed, the others get one only until `_EAGER_SIZE` values are recorded, and until they have
    succeeded `_EAGER_SUCCESSES` times in a row. The trial run finds all commands that raise at once, with partial
    savepoints. The last two runs, for a call whose path differs each time, have savepoints for all.

    Complete savepoints for many failures among many held values would take quadratic time. So beyond a linear budget,
    a partial one suffices if complete ones have proved needless: for the first failure at the same lines of code, and
    for all others that have had one.
    """

    def __init__(self, before: "Savepoints | None") -> None:
        self.numbers, self.missed, self.size, self.held_size = count(), set[int](), 0, 0
        self.failure: Exception | None = None
        """The error with which the call ends instead of running again."""
        self._run: Final[int] = before._run + 1 if before else 1
        self._wanted: Final[set[int]] = before._wanted | before.missed if before else set()
        self._required: Final[set[int]] = before._required if before else set()
        """The commands that get a complete savepoint regardless of the budget."""
        self._has_escape: bool = bool(before and before._has_escape)
        """True once a partial savepoint would have missed a change."""
        self._has_relied = False
        self._is_checked: Final[dict[object, bool]] = before._is_checked if before else {}
        """For each traceback, whether a failure with it has had a complete savepoint."""
        self._chunks: Final[dict[int, int]] = {}

    def kind(self, number: int, successes: int) -> Literal["complete", "partial"] | None:
        """Return the kind of savepoint that a command gets."""
        is_eager = successes < _EAGER_SUCCESSES and self.size < _EAGER_SIZE
        if is_eager or self._run == _LAST_RUN:
            return "complete"
        if number not in self._wanted and self._run not in {_TRIAL_RUN, _LAST_RUN - 1}:
            return None
        is_required = number in self._required or (self._has_escape and number in self._wanted)
        is_affordable = self._run != _TRIAL_RUN and self.held_size < _HELD_SIZE + _HELD_SIZE_PER_COMMAND * number
        return "complete" if is_required or is_affordable else "partial"

    def note_failure(self, number: int, error: BaseException, savepoint: "Savepoint", *, is_opaque: bool) -> None:
        """Decide whether the run still counts. `is_opaque` says that the command has used a closure or a cache."""
        lines = frozenset((frame.f_code, line) for frame, line in walk_tb(error.__traceback__))
        self._wanted.add(number)
        if is_opaque or lines not in self._is_checked:
            self._required.add(number)
        if not is_opaque:
            self._is_checked[lines] = self._is_checked.get(lines) or savepoint.held is not None
            self._has_escape |= savepoint.has_escape
        if savepoint.held is None:
            self._has_relied = True
            if is_opaque or self._run == _TRIAL_RUN or not self._is_checked[lines]:
                self.missed.add(number)
        if self._has_escape and self._has_relied:
            self.missed.add(number)

    def outside(
        self, entries: Iterable[_T], values_of: Callable[[list[_T]], list[object]], identities: set[int]
    ) -> set[int]:
        """Return the identities that are in no value of some entries. The search begins where each was last found."""
        if not identities or self._run == _TRIAL_RUN:
            return set()
        stored, hints = list(entries), {self._chunks[each] for each in identities if each in self._chunks}
        for start in chain(hints, reversed(range(0, len(stored), _CHUNK))):
            self._chunks.update(dict.fromkeys(found := _parts_of(values_of(stored[start : start + _CHUNK])), start))
            if not (identities := identities - found):
                break
        return identities


def _images_of(objects: list[object], recorded: set[int]) -> Iterator["_Image"]:
    """Record the direct parts of the objects whose identities are not yet in `recorded`.

    Objects of one class are recorded together by built-in functions, which is several times faster than a loop.
    """
    for cls in (classes := set(map(type, objects))):
        if (kind := _image_class(cls)) is None:
            continue
        group = objects if len(classes) == 1 else [*compress(objects, map(is_, map(type, objects), repeat(cls)))]
        if not recorded.isdisjoint(map(id, group)):
            group = [each for each in group if id(each) not in recorded]
        if group:
            recorded.update(map(id, group))
            yield kind(group)
            if kind is not _Records and cls.__dictoffset__:  # a subclass of a collection may have attributes
                yield _Records(group)


class Savepoint:
    """The means to undo the changes since one moment. `outer` is the savepoint of an enclosing command, if any."""

    held: "Savepoint | None" = None
    """The record of the held values, if the savepoint is complete."""
    has_escape = False
    """True if the rollback has needed that record."""

    def __init__(self, outer: "Savepoint | None") -> None:
        self.outer, self.size = outer, 0
        self.undo: Final[list[Callable[[], object]]] = []
        """The functions that each undo one change of the call's own records, oldest first."""
        self._images: Final[list[tuple[_Image, Origin]]] = []
        self._entries: Final[set[object]] = set()
        self._recorded: Final[set[int]] = set()
        """The identities of the objects in the images."""

    def watch_entry(self, entry: object, value: object, origin: Origin = "stored") -> None:
        """Record the value of an entry at its first use. What the command adds to it later is not the object's yet."""
        savepoint: Savepoint | None = self
        while savepoint is not None and entry not in savepoint._entries:
            savepoint._entries.add(entry)
            savepoint.watch([value], origin)
            self.undo.append(partial(savepoint._entries.discard, entry))  # the entry may get another value back
            savepoint = savepoint.outer

    def watch(self, values: list[object], origin: Origin = "stored") -> None:
        """Record the present content of values, at every depth."""
        waiting = [values]
        while waiting:
            self.size += len(parts := waiting.pop())
            for image in _images_of(parts, self._recorded):
                self._images.append((image, origin))
                waiting += image.columns

    def is_held(self, parts: list[object], others: int) -> bool:
        """Return True if any collection or record in a value has a reference besides that of its owner.

        `parts` is a new list with the value, and is overwritten. `others` counts its further references to ignore.
        """
        while True:
            self.size += len(parts)
            classes = set(filter(_image_class, set(map(type, parts))))
            parts[:] = [each for each in parts if type(each) in classes and each is not _EMPTY] if classes else ()
            if not parts:
                return False
            if max(map(sys.getrefcount, parts)) > _UNSHARED + others or any(map(getweakrefcount, parts)):
                return True
            parts[:], others = chain.from_iterable(row for each in _images_of(parts, set()) for row in each.columns), 0

    def has_opaque_part(self, arguments: list[object]) -> bool:
        """Return True if the arguments have a generator, a closure or a plain object, which may lead to any value."""
        rows = (row for image, origin in self._images if origin == "argument" for row in image.columns)
        return any(map(_is_opaque, set(map(type, chain(arguments, *rows)))))

    def release(self) -> None:
        """Keep the changes. The enclosing savepoint can still undo them."""
        if self.outer is not None:
            self.outer.undo.extend(self.undo)

    def _changes(self) -> dict[tuple[int, type], tuple["_Image", Origin, Any, list[list[Any]]]]:
        """Return each changed object with the parts that it had. The record of the held values is the earlier one."""
        changes = {
            (id(each), type(image)): (image, origin, each, before)
            for image, origin in self._images
            for each, before in image.changes()
        }
        if self.held is None:
            return changes
        held, own = self.held._changes(), {k: changes.pop(k) for k in list(changes) if k[0] in self.held._recorded}
        self.has_escape = own.keys() != held.keys() or not all(all(map(_is_same, own[k][3], held[k][3])) for k in held)
        return {key: each for key, each in changes.items() if each[1] != "argument"} | held

    def roll_back(
        self, detach: Callable[[Callable[[list[object]], bool]], None], outside: Callable[[set[int]], set[int]]
    ) -> bool:
        """Undo the changes to the object. Return False if a loop of the caller has lost its position.

        `detach` is called first, with a test of whether any part of some values is about to change. `outside` selects
        the identities that are no part of the object.
        """
        changes = self._changes()
        if identities := {identity for identity, _ in changes}:
            detach(lambda values: not identities.isdisjoint(_parts_of(values)))
        for undo in reversed(self.undo):
            undo()
        tables: dict[int, tuple[dict[Any, Any] | set[Any], list[object], bool]] = {}
        arguments = []
        for image, origin, each, before in changes.values():
            if origin == "argument":
                arguments.append(type(image)([each]))
            is_table = isinstance(image, _Dicts | _Sets) and origin != "new"
            if is_table and not _is_same(before[0], now := list(each)):
                tables[id(each)] = each, before[0], not _is_same(before[0], now[: len(before[0])])
            image.refill(each, before)
        unstored = outside({id(image._objects[0]) for image in arguments})
        for image in arguments:
            if id(each := image._objects[0]) in unstored:
                image.refill(each, image.columns)
                tables.pop(id(each), None)
        if not (tables and has_displaced_loop(tables)):
            return True
        for table, _, _ in tables.values():
            table.clear()  # a loop that went on could read beyond the table; now it raises, and the call fails anyway
        return False


def _parts_of(values: list[object]) -> set[int]:
    """Return the identities of the collections and records in some values."""
    (found := Savepoint(None)).watch(values)
    return found._recorded


def _is_same(first: list[object], second: list[object]) -> bool:
    return len(first) == len(second) and all(map(is_, first, second))


class _Image:
    """The direct parts that some collections of one class had at one moment, one after another in `columns`."""

    def __init__(self, objects: list[Any]) -> None:
        self._objects: Final = objects
        self.columns: Final = self._read()
        self._lengths: Final = [1] * len(objects) if isinstance(self, _Records) else list(map(len, objects))

    def _read(self) -> list[list[Any]]:
        return [list(chain.from_iterable(self._objects))]

    def changes(self) -> Iterator[tuple[Any, list[list[Any]]]]:
        """Yield the objects that have changed, each with the parts that it had."""
        now = type(self)(self._objects)
        if now._lengths != self._lengths or not all(map(_is_same, self.columns, now.columns)):
            for each, before, after in zip(self._objects, self._split(), now._split(), strict=True):
                if not all(map(_is_same, before, after)):
                    yield each, before

    def _split(self) -> Iterable[list[list[Any]]]:
        for length, end in zip(self._lengths, accumulate(self._lengths), strict=True):
            yield [column[end - length : end] for column in self.columns]

    def refill(self, collection: Any, columns: list[list[Any]], /) -> None:  # noqa: ANN401  # any mutable sequence
        """Replace the parts of one object."""
        collection.clear()
        collection.extend(columns[0])


class _Records(_Image):
    """Records, with a column for each slot and one for their `__dict__`, which pydantic may replace."""

    def _names(self) -> list[str]:
        cls = type(self._objects[0])
        return [*slots_of(cls), *["__dict__"] * (cls.__dictoffset__ != 0)]

    def _read(self) -> list[list[Any]]:
        return [list(map(getattr, self._objects, repeat(name), repeat(_UNSET))) for name in self._names()]

    def refill(self, record: object, columns: list[list[Any]]) -> None:
        slots = slots_of(type(record))
        for name, (value,) in zip(self._names(), columns, strict=True):
            if value is getattr(record, name, _UNSET):
                continue
            if name not in slots:
                object.__setattr__(record, name, value)
            elif value is _UNSET:
                slots[name].__delete__(record)
            else:
                slots[name].__set__(record, value)


class _Sets(_Image):
    def refill(self, collection: set[object], columns: list[list[Any]]) -> None:
        kept = set(map(id, columns[0]))
        collection.difference_update([each for each in collection if id(each) not in kept])
        collection.update(columns[0])


class _Dicts(_Image):
    def _read(self) -> list[list[Any]]:
        return [*super()._read(), list(chain.from_iterable(map(type(self._objects[0]).values, self._objects)))]

    def refill(self, collection: dict[object, object], columns: list[list[Any]]) -> None:
        """Restore keys and values in their order. A rebuilt dict has no gaps, so most loops keep their position."""
        (keys, values), now = columns, list(collection)
        if _is_same(keys, now[: len(keys)]):
            for key in now[len(keys) :]:
                del collection[key]
        else:
            collection.clear()
        for key, each in zip(keys, values, strict=True):
            collection[key] = each  # noqa: PERF403  # `update` of a Counter adds


@cache
def _is_opaque(cls: type) -> bool:
    if _image_class(cls) or issubclass(cls, str | bytes | range | Enum | UUID | Map):
        return False
    has_parts = issubclass(cls, Iterable | Callable) or cls.__dictoffset__ != 0 or hasattr(cls, "__slots__")
    return has_parts and not cls.__module__.startswith("typed_raft.objects.")


@cache
def _image_class(cls: type) -> type[_Image] | None:
    """Return how the instances of a class are recorded; None if they are immutable or no part of a stored value."""
    if issubclass(cls, dict):
        return _Dicts
    if issubclass(cls, list | deque | bytearray | tuple | frozenset):
        return _Image
    if issubclass(cls, set):
        return _Sets
    # A model can store any class for which it has a serializer, provided that its instances compare by value.
    is_value = isinstance(cls.__eq__, FunctionType) and not issubclass(cls, Map | UUID)
    is_record = attributes_of(cls) is not None or hasattr(cls, "__get_pydantic_core_schema__")
    return _Records if is_record or is_value else None
