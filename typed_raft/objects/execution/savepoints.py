"""The savepoint of a command that another method calls. If the command raises, its changes are undone.

Values are restored in place, because the calling method may hold references to them. The first savepoints of a call
record all values that it has used, so that a command may reach them in any way. A later one records only the values
that the command reads, gets as arguments, or can find in global variables, so its cost does not depend on what the call
has used before. It still records them all if an argument hides its content, as a generator does, or if the object is
the key of a cache. The rollback of a changed argument or variable searches them all, to learn whether it is part of the
object.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from functools import cache, partial
from itertools import accumulate, chain, compress, count, repeat
from operator import is_
from types import FunctionType
from typing import Any, Final, Literal, TypeAlias
from uuid import UUID

from typed_raft.objects.execution.reach import Reach
from typed_raft.objects.execution.rollback import has_displaced_loop
from typed_raft.objects.values.map import Map
from typed_raft.objects.values.records import attributes_of, slots_of

_UNSET: Final = object()
"""The content of a slot that has no value."""

_DICT_VIEWS: Final[tuple[type, ...]] = (type({}.keys()), type({}.values()), type({}.items()))
_EAGER_SIZE: Final = 2000
_EAGER_SUCCESSES: Final = 1000
_COMPLETE_SIZE: Final = 2000
"""The number of values that a call's savepoints may record although their commands have not read them."""

_CHUNK: Final = 64
_TABLE_LENGTH: Final = 100
"""The length above which a collection in a global variable is not recorded, if it holds no part of the object."""

Used: TypeAlias = list[tuple[dict[str, Any], str]]
"""The entries that a call has used, oldest first, each as the entries of its hash and its name."""

Origin: TypeAlias = Literal["argument", "global", "used", "new"]
"""Where a savepoint has found a value: in an argument, a global variable or the used values, or by a first read."""


class Restart(BaseException):
    """A command has raised and cannot be undone. The call runs again or fails, even if a method catches this."""


class Savepoints:
    """The choice of the nested commands, by their numbers, that get a savepoint in one run of a call.

    Each gets one, until they hold `_EAGER_SIZE` values or it has succeeded `_EAGER_SUCCESSES` times in a row. If one
    without raises, the call starts again with a savepoint for it. If yet another does, the last run has them for all.
    """

    def __init__(self, before: "Savepoints | None") -> None:
        self.numbers, self.missed, self.size = count(), set[int](), 0
        self.spare_size = _COMPLETE_SIZE
        self.failure: Exception | None = None
        """The error with which the call ends instead of running again."""
        self.places: Final[dict[int, int]] = {}
        """The start of the chunk of used entries in which each object was last found, by its identity."""
        self.globals: Globals | None = None
        self._wanted: Final[set[int]] = before.missed if before else set()
        self._wants_all: Final = bool(before and before._wanted)

    def is_wanted(self, number: int, successes: int) -> bool:
        """Return True if a command gets a savepoint."""
        return (successes < _EAGER_SUCCESSES and self.size < _EAGER_SIZE) or self._wants_all or number in self._wanted


def _values_of(used: Used) -> list[object]:
    return [entries[name].value for entries, name in used if name in entries]


class Globals:
    """The collections and records in global variables that may be parts of the object, during one run of a call.

    Two kinds are left out once they have proved to be no part of it, because each savepoint would pay for them again:
    large tables, while their length stays the same, and values that a failed command has changed, such as a log.
    """

    def __init__(self, reach: Reach, used: Used) -> None:
        self._reach, self._used = reach, used
        self.unrelated: Final[dict[int, object]] = {}
        self.has_rolled_back = False
        self._tables: Final[dict[int, tuple[int, dict[int, object]]]] = {}
        """The length and the parts of each table that is left out, by its identity."""
        self._related_tables: Final[dict[int, object]] = {}

    def parts(self) -> list[object]:
        """Return the objects that a savepoint must record."""
        found = _mutable_among(self._reach.objects(self._is_unrelated_table))
        return [each for key, each in found.items() if key not in self.unrelated]

    def _is_unrelated_table(self, value: Any) -> bool:  # noqa: ANN401  # any object
        if not issubclass(type(value), dict | list | set | tuple | frozenset | deque) or len(value) <= _TABLE_LENGTH:
            return False
        length, known = self._tables.get(key := id(value), (0, {}))
        if length != len(value) and key not in self._related_tables:
            parts = _mutable_among(self._reach.objects_in([value]))
            if self._has_any(parts.keys() - known.keys()):
                self._related_tables[key] = value
                self._tables.pop(key, None)
            else:
                self._tables[key] = len(value), parts | {key: value}
        return key in self._tables

    def has_missed_a_part(self) -> bool:
        """Return True if something that a rollback may have left out has become, or now holds, a part of the object."""
        if not self.has_rolled_back:
            return False
        suspects = set(self.unrelated)
        for key, (_, known) in self._tables.items():
            suspects |= _mutable_among(self._reach.objects_in([known[key]])).keys() - known.keys()
        return self._has_any(suspects)

    def _has_any(self, identities: set[int]) -> bool:
        return bool(identities) and not identities.isdisjoint(_parts_of(_values_of(self._used)))


def _mutable_among(objects: list[object]) -> dict[int, object]:
    """Return the collections and records that can change, with the dicts of their attributes, by identity."""
    classes = {cls for cls in set(map(type, objects)) if _image_class(cls) and not issubclass(cls, tuple | frozenset)}
    found = [each for each in objects if type(each) in classes]
    return {id(each): each for each in (*found, *(vars(each) for each in found if type(each).__dictoffset__))}


class Savepoint:
    """The means to undo the changes since one moment. `outer` is the savepoint of an enclosing command, if any."""

    def __init__(self, outer: "Savepoint | None", used: Used) -> None:
        self.outer, self._used, self._unwatched, self.size = outer, used, used, 0
        self.undo: Final[list[Callable[[], object]]] = []
        """The functions that each undo one change of the call's own records, oldest first."""
        self._images: Final[list[tuple[_Image, Origin]]] = []
        self._entries: Final[set[object]] = set()
        self._recorded: Final[set[int]] = set()
        """The identities of the objects in the images."""

    def watch_entry(self, entry: object, value: object, origin: Origin = "used") -> None:
        """Record the value of an entry at its first use. What the command adds to it later is not the object's yet."""
        savepoint: Savepoint | None = self
        while savepoint is not None and entry not in savepoint._entries:
            savepoint._entries.add(entry)
            savepoint.watch([value], origin)
            self.undo.append(partial(savepoint._entries.discard, entry))  # the entry may get another value back
            savepoint = savepoint.outer

    def watch_all(self) -> None:
        """Record all values that the call has used. Those that it reads from now on are recorded then."""
        used, self._unwatched = self._unwatched, []
        self.watch(_values_of(used))

    def watch(self, values: list[object], origin: Origin = "used") -> None:
        """Record the present content of values, at every depth, unless it is already recorded.

        Objects of one class are recorded together by built-in functions, which is several times faster than a loop.
        """
        waiting = [values]
        while waiting:
            self.size += len(parts := waiting.pop())
            for cls in (classes := set(map(type, parts))):
                if (kind := _image_class(cls)) is None:
                    if _hides_values(cls):
                        self.watch_all()
                    continue
                group = parts if len(classes) == 1 else [*compress(parts, map(is_, map(type, parts), repeat(cls)))]
                if not self._recorded.isdisjoint(map(id, group)):
                    group = [each for each in group if id(each) not in self._recorded]
                if group:
                    self._recorded.update(map(id, group))
                    self._images.append((image := kind(group), origin))
                    waiting += image.columns
                    if kind is not _Records and cls.__dictoffset__:  # a subclass of a collection may have attributes
                        waiting.append([*map(vars, group)])

    def watch_globals(self, parts: list[object]) -> None:
        """Record the direct content of objects from global variables."""
        parts = [each for each in parts if id(each) not in self._recorded]
        self._recorded.update(map(id, parts))
        for cls in set(map(type, parts)):
            if (kind := _image_class(cls)) is not None:
                self._images.append((kind([each for each in parts if type(each) is cls]), "global"))

    def release(self) -> None:
        """Keep the changes. The enclosing savepoint can still undo them."""
        if self.outer is not None:
            self.outer.undo.extend(self.undo)

    def roll_back(self, savepoints: Savepoints, detach: Callable[[Callable[[list[object]], bool]], None]) -> bool:
        """Undo the changes, except those to arguments and global variables that are no part of the object.

        `detach` is called first, with a test of whether any part of some values is about to change. Return False if a
        loop of the caller has lost its position.
        """
        changes = [(image, origin, *change) for image, origin in self._images for change in image.changes()]
        if identities := {id(each) for _, _, each, _ in changes}:
            detach(lambda values: not identities.isdisjoint(_parts_of(values)))
        for undo in reversed(self.undo):
            undo()
        changed: dict[int, tuple[_Image, object, list[list[Any]]]] = {}
        tables: dict[int, tuple[dict[Any, Any] | set[Any], list[object], bool]] = {}
        for image, origin, each, before in self._of_the_object(changes, savepoints):
            if origin == "argument":
                changed[id(each)] = image, each, type(image)([each]).columns
            if origin != "new" and isinstance(each, dict | set) and not _is_same(before[0], now := list(each)):
                tables[id(each)] = each, before[0], not _is_same(before[0], now[: len(before[0])])
            image.refill(each, before)
        for key in self._outside_the_object(set(changed), savepoints.places):
            image, each, after = changed[key]
            image.refill(each, after)
            tables.pop(key, None)
        if not (tables and has_displaced_loop(tables)):
            return True
        for table, _, _ in tables.values():
            table.clear()  # a loop that went on could read beyond the table; now it raises, and the call fails anyway
        return False

    def _of_the_object(self, changes: list["_Change"], savepoints: Savepoints) -> Iterator["_Change"]:
        """Yield the changes to undo. Undoing one may show that another global value is a part of the object."""
        unsure = {id(each[2]): each for each in changes if each[1] == "global"}
        yield from (each for each in changes if each[1] != "global")
        while found := unsure.keys() - self._outside_the_object(set(unsure), savepoints.places):
            yield from map(unsure.pop, found)
        if savepoints.globals is not None:
            savepoints.globals.has_rolled_back = True
            savepoints.globals.unrelated.update({key: each[2] for key, each in unsure.items()})

    def _outside_the_object(self, identities: set[int], places: dict[int, int]) -> set[int]:
        hints = {places[key] for key in identities if key in places}
        for start in chain(hints, reversed(range(0, len(self._used), _CHUNK))):
            if not identities:
                break
            found = _parts_of(_values_of(self._used[start : start + _CHUNK]))
            places.update(dict.fromkeys(found, start))
            identities -= found
        return identities


def _parts_of(values: list[object]) -> set[int]:
    """Return the identities of the collections and records in some values."""
    (found := Savepoint(None, [])).watch(values)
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

    def changes(self) -> Iterator[tuple[object, list[list[Any]]]]:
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
        if not isinstance(collection, _DICT_VIEWS):  # only the elements can be changed through a view
            collection.clear()
            collection.extend(columns[0])


_Change: TypeAlias = tuple[_Image, Origin, object, list[list[Any]]]
"""An object that has changed, after its image and origin, and before the parts that it had."""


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
def _hides_values(cls: type) -> bool:
    """Return True for a generator, a closure or a plain object, through which a command may reach any value."""
    if issubclass(cls, str | bytes | range | Enum | UUID) or cls.__module__.startswith("typed_raft.objects."):
        return False
    return issubclass(cls, Iterable | Callable) or cls.__dictoffset__ != 0 or hasattr(cls, "__slots__")


@cache
def _image_class(cls: type) -> type[_Image] | None:
    """Return how the instances of a class are recorded; None if they are immutable or no part of a stored value."""
    if issubclass(cls, dict):
        return _Dicts
    if issubclass(cls, (list, deque, bytearray, tuple, frozenset, *_DICT_VIEWS)):
        return _Image
    if issubclass(cls, set):
        return _Sets
    # A model can store any class for which it has a serializer, provided that its instances compare by value.
    is_value = isinstance(cls.__eq__, FunctionType) and not issubclass(cls, Map | UUID)
    is_record = attributes_of(cls) is not None or hasattr(cls, "__get_pydantic_core_schema__")
    return _Records if is_record or is_value else None
