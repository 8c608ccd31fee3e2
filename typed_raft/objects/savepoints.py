"""The savepoint of a command that another method calls. If the command raises, its changes are undone.

Values are restored in place, because the calling method may hold references to them. A savepoint records only the
values that the command reads or gets as arguments, so its cost does not depend on what the call has used before.
"""

from collections import deque
from collections.abc import Callable, Iterable
from functools import cache
from operator import is_
from types import FrameType
from typing import Any, Final

from typed_raft.objects.records import attributes_of, slots_of

_SCALARS: Final = frozenset({str, int, bool, float, bytes, type(None)})
_UNSET: Final = object()
"""The content of a slot that has no value."""


class Savepoint:
    """The means to undo the changes since one moment. `outer` is the savepoint of the enclosing command, if any."""

    def __init__(self, outer: "Savepoint | None") -> None:
        self.outer: Final = outer
        self.undo: Final[list[Callable[[], object]]] = []
        """The functions that each undo one change of the call's own records, oldest first."""
        self._images: Final[dict[int, tuple[Any, _Kind, list[object]]]] = {}
        """The objects that may change in place, each with the parts that it had, by identity."""

    def watch(self, values: Iterable[object]) -> None:
        """Record the present content of values, at every depth, unless it is already recorded."""
        waiting, images = list(values), self._images
        while waiting:
            value = waiting.pop()
            if (kind := _kind_of(type(value))) is not None and id(value) not in images:  # type: ignore[arg-type]  # a class is hashable
                parts = kind[0](value)
                images[id(value)] = value, kind, parts
                waiting += [each for each in parts if type(each) not in _SCALARS]

    def release(self) -> None:
        """Keep the changes. The enclosing savepoint can still undo them."""
        if (outer := self.outer) is not None:
            outer.undo.extend(self.undo)
            for key, image in self._images.items():
                outer._images.setdefault(key, image)

    def roll_back(self) -> None:
        """Undo the changes."""
        for undo in reversed(self.undo):
            undo()
        for value, (parts_of, restore), parts in self._images.values():
            if len(now := parts_of(value)) != len(parts) or not all(map(is_, now, parts)):
                restore(value, parts)


def may_catch(frame: FrameType | None) -> bool:
    """Return True if the application's code has a `try` or `with` statement between a frame and its enclosing command.

    Otherwise an exception ends that command too, and no savepoint is needed.
    """
    while frame is not None and not frame.f_code.co_exceptiontable:
        frame = frame.f_back
    return frame is None or frame.f_globals.get("__package__") != __package__


_Kind = tuple[Callable[[Any], list[object]], Callable[[Any, list[object]], object]]
"""A function that returns the direct parts of an object, and one that puts such parts back."""


@cache
def _kind_of(cls: type) -> _Kind | None:
    """Return how the instances of a class are recorded; None if they are immutable or no part of a stored value."""
    if issubclass(cls, dict):
        return lambda value: [*value, *value.values()], _restore_dict
    if issubclass(cls, list | deque | bytearray | tuple | frozenset):  # the last two never differ from their image
        return list, _restore_sequence
    if issubclass(cls, set):
        return list, _restore_set
    if attributes_of(cls) is None and not hasattr(cls, "__get_pydantic_core_schema__"):
        return None
    return _record_kind(cls)


def _record_kind(cls: type) -> _Kind:
    slots, has_dict = list(slots_of(cls).items()), cls.__dictoffset__ != 0

    def parts_of(value: object) -> list[object]:
        parts = [getattr(value, name, _UNSET) for name, _ in slots] if slots else []
        return [*parts, *(own := vars(value)), *own.values()] if has_dict else parts

    def restore(value: object, parts: list[object]) -> None:
        for (name, slot), part in zip(slots, parts, strict=False):
            if part is not _UNSET:
                slot.__set__(value, part)
            elif hasattr(value, name):
                slot.__delete__(value)
        if has_dict:
            _restore_dict(vars(value), parts[len(slots) :])

    return parts_of, restore


def _restore_sequence(value: list[object], parts: list[object]) -> None:
    value.clear()
    value.extend(parts)


def _restore_set(value: set[object], parts: list[object]) -> None:
    kept = set(map(id, parts))
    value.difference_update([each for each in value if id(each) not in kept])
    value.update(parts)


def _restore_dict(value: dict[Any, object], parts: list[object]) -> None:
    """Restore keys and values in their order. Keys that are in place stay, since the caller may iterate over them."""
    keys, now = parts[: len(parts) // 2], list(value)
    same = next((at for at, pair in enumerate(zip(keys, now, strict=False)) if not is_(*pair)), len(keys))
    for key in now[same:]:
        del value[key]
    for key, each in zip(keys, parts[len(keys) :], strict=True):
        value[key] = each  # noqa: PERF403  # `update` of a Counter adds
