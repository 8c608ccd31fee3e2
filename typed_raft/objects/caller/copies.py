"""The copies of fields that a caller reads, also in a method without `@command`. A change to them would be lost."""

import inspect
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any, Final, cast

from typed_raft.objects.errors import ObjectError
from typed_raft.objects.values.annotations import DICTS
from typed_raft.objects.values.depth import levels_of, make_room, room
from typed_raft.objects.values.read_only import read_only
from typed_raft.objects.values.records import attributes_of
from typed_raft.objects.versions.schema import Field

_copies: Final[ContextVar[dict[int, tuple[object, Field, bytes]] | None]] = ContextVar("copies", default=None)
"""The values that the running method has read, each with its field and its JSON."""


def note_copy[T](field: Field, value: T) -> T:
    """Return a value that was read from outside the object: noted if a checked method is running, else read-only."""
    if (copies := _copies.get()) is not None:
        copies[id(value)] = value, field, _encode(field, value)
        return value
    with room(is_needed=field.values.traits.may_be_deep):
        try:
            return cast("T", read_only(value))
        except RecursionError:
            make_room(levels_of(value))
        return cast("T", read_only(value))


def _encode(field: Field, value: object) -> bytes:
    with room(is_needed=field.values.traits.may_be_deep):
        return field.values.encode(value)


def forget_copies(arguments: Iterable[object]) -> None:
    """Stop checking the values that are passed to a command, in whole or in part, which is a way to save them."""
    if copies := _copies.get():
        passed = set(_mutable_parts(list(arguments)))
        for key in [key for key, (value, _, _) in copies.items() if not passed.isdisjoint(_mutable_parts(value))]:
            del copies[key]


def _mutable_parts(value: object) -> Iterator[int]:
    """Yield the identities of the collections and records in a value."""
    waiting, seen = [value], set()
    while waiting:
        part = waiting.pop()
        inner: Iterable[object]
        if isinstance(part, DICTS):
            inner = part.values()
        elif isinstance(part, list | tuple | set):
            inner = part
        elif (attributes := attributes_of(type(part))) is not None:
            inner = [getattr(part, name, None) for name in attributes.values()]
        else:
            continue
        if id(part) not in seen:
            seen.add(id(part))
            waiting.extend(inner)
            if not isinstance(part, tuple):
                yield id(part)


@contextmanager
def _checking(label: str) -> Iterator[None]:
    if _copies.get() is not None:  # the outermost method may still save the value
        yield
        return
    copies: dict[int, tuple[object, Field, bytes]] = {}
    token = _copies.set(copies)
    try:
        yield
    finally:
        _copies.reset(token)
    for value, field, encoded in copies.values():
        if _encode(field, value) != encoded:
            raise ObjectError(f"{label} changed a copy of {field.label}, which is not saved: mark it with @command.")


def checked(function: Callable[..., Any], label: str, is_outside: Callable[[Any], bool]) -> Callable[..., Any]:
    """Wrap a method, so that a call from outside the object raises if it has changed a value that it read."""

    @wraps(function)
    def wrapper(self: object, /, *arguments: object, **keywords: object) -> object:
        if not is_outside(self):
            return function(self, *arguments, **keywords)
        with _checking(label):
            return function(self, *arguments, **keywords)

    @wraps(function)
    async def async_wrapper(self: object, /, *arguments: object, **keywords: object) -> object:
        with _checking(label):
            return await function(self, *arguments, **keywords)

    return async_wrapper if inspect.iscoroutinefunction(function) else wrapper
