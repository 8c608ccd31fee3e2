"""The comparison of a value with the copy that its JSON gives, part by part."""

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from datetime import datetime, time
from decimal import Decimal
from enum import Enum
from functools import cached_property
from itertools import count, islice
from operator import countOf
from types import NoneType
from typing import Any, Final, TypeAlias

import msgspec

from typed_raft.objects.values.annotations import DICTS
from typed_raft.objects.values.conversions import is_convertible, plain_form
from typed_raft.objects.values.json_types import EACH, KEY, JsonType, Union
from typed_raft.objects.values.records import (
    attributes_of,
    is_pydantic,
    slots_of,
)
from typed_raft.objects.values.zones import zone_of

SCALARS: Final = frozenset({str, int, bool, float, bytes, type(None)})
_COMPOUND: Final[tuple[type, ...]] = (list, tuple, *DICTS, set, frozenset, datetime, time)
"""The classes whose equal values may still differ, in the types of their parts or in their zones."""

_SEQUENCES: Final = (list, tuple, deque)
_SETS: Final = (set, frozenset)
_CONFIGURED: Final = (deque, defaultdict)
_HIDDEN: Final = tuple((name, name) for name in ("__pydantic_extra__", "__pydantic_private__"))
_LONG: Final = 8
_Path: TypeAlias = tuple[object, ...]
"""The indexes, keys and field names that lead to a part of a value."""


def differs(value: object, other: object) -> bool:
    """Return True if two decoded values differ, also in what `==` ignores, such as a field with `compare=False`."""
    return value != other or _differs_inside(value, other)


def _differs_inside(value: object, other: object) -> bool:
    if type(value) is not type(other):
        return True
    if (parts := _parts(value, other)) is not None:
        return any(_differs_inside(part, its) for _, part, its in parts)
    return repr(value) != repr(other) if isinstance(value, float) else _meaning(value) != _meaning(other)


class Recomputed(str):
    """The description of an attribute that is not stored, but that the present hook gives the same value again."""

    __slots__ = ()


class Subclass(str):
    """The description of a value that comes back equal, but without its class."""

    __slots__ = ()


def _undeclared(value: object, copy: object, fields: Iterable[str]) -> Iterator[str]:
    """Describe the attributes that are no fields, except those that a hook makes and that hold no data, as a lock."""
    names = {*getattr(value, "__dict__", ()), *(() if is_pydantic(type(value)) else slots_of(type(value)))}
    for name in sorted(names.difference(fields, ["__orig_class__"])):  # `Box[int](1)` sets that one
        if hasattr(value, name) and not isinstance(getattr(type(value), name, None), cached_property):
            own, its = getattr(value, name), getattr(copy, name, msgspec.NODEFAULT)
            if type(own) is not type(its) or type(own).__eq__ is not object.__eq__ or isinstance(own, Enum | NoneType):
                yield (Recomputed if own == its else str)(
                    f"{type(value).__name__} declares no field {name!r}: declare it with a default, or make it a "
                    "cached_property if it need not be stored"
                )


def walk(value: object, path: tuple[Any, ...] = ()) -> Iterator[tuple[tuple[Any, ...], object]]:
    """Yield a decoded value and all its parts, each after its path."""
    yield path, value
    for name, part, _ in _parts(value, value) or ():
        yield from walk(part, (*path, name if isinstance(name, int | str) else repr(name)))


def losses(value: Any, copy: Any, root: JsonType | None, path: _Path = ()) -> Iterator[str]:  # noqa: ANN401  # any values
    """Describe the differences between a value and its decoded JSON. Without `root`, every type counts as declared."""
    kind = type(value)
    if kind is not type(copy) and kind != type(copy):  # noqa: E721  # a class of `read_only` equals its base
        if _loses_more(value, copy) or not (root is None or _is_declared(root, path)):
            shown = "value" if hasattr(copy, "get_secret_value") else f"{value!r:.100}"
            after = f"{type(copy).__name__} {copy!r:.100}"
            yield f"the {kind.__name__} {shown} would be read back as {after}: {plain_form(value, copy)}"
            return
        yield from _lost_class(value, copy)
        if value == (copy.value if isinstance(copy, Enum) else copy) and not isinstance(copy, _COMPOUND):
            return
    if isinstance(value, _CONFIGURED) and (root is not None or isinstance(value, defaultdict)):
        yield from _lost_settings(value, copy)
    if (parts := _parts(value, copy)) is not None:
        if (attributes := attributes_of(kind)) is not None:
            yield from _undeclared(value, copy, attributes.values())
        for name, part, its_copy in () if kind is list and len(value) > _LONG and _is_alike(value, copy) else parts:
            if type(part) not in SCALARS or type(part) is not type(its_copy) or part != its_copy:
                yield from losses(part, its_copy, root, (*path, name))
    elif _meaning(value) != _meaning(copy):
        lost = [key for key in value if key not in copy] if isinstance(value, dict) and isinstance(copy, dict) else ()
        remedy = f": declare the key {lost[0]!r:.100}" if lost else ""
        yield f"{value!r:.100} would be read back as {copy!r:.100}{remedy}"


def _is_alike(value: list[object], copy: object) -> bool:
    """Return True for equal lists whose members all have one class of `SCALARS`. It is much faster than a loop."""
    if (cls := type(value[0])) not in SCALARS or type(copy) is not list:
        return False
    return countOf(map(type, value), cls) == len(value) == countOf(map(type, copy), cls) and value == copy


def _loses_more(value: object, copy: object) -> bool:
    """Return True if a copy of another class lacks more than that class."""
    has_more = isinstance(copy, Enum) if isinstance(value, Enum) else getattr(value, "__dict__", None)
    return bool(
        has_more or hasattr(copy, "get_secret_value") or (hasattr(copy, "_fields") and isinstance(value, type(copy)))
    )


def _lost_class(value: object, copy: object) -> Iterator[str]:
    if not is_convertible(value):
        yield Subclass(
            f"the {type(value).__name__} would be read back as a {type(copy).__name__}: {plain_form(value, copy)}"
        )


def _lost_settings(value: deque[object] | defaultdict[object, object], copy: object) -> Iterator[str]:
    if isinstance(value, deque) and value.maxlen != getattr(copy, "maxlen", None):
        yield f"a deque would lose its maxlen of {value.maxlen}"
    if isinstance(value, defaultdict) and isinstance(copy, defaultdict):
        own, its = value.default_factory or NoneType, copy.default_factory or NoneType
        if own is not its and own() != its():
            yield "a defaultdict would lose its factory: write its values as Annotated[T, Field(default_factory=f)]"


def _is_declared(outer: JsonType | None, path: _Path) -> bool:
    """Return True if the annotation gives a part of a value another type than `Any`."""
    if outer is None or outer.kind == "any":
        return False
    if isinstance(outer, Union):
        found = [each for each in outer.children.values() if not path or _child(each, path[0]) or each.kind == "any"]
        return bool(found) and all(_is_declared(each, path) for each in found)
    return not path or _is_declared(_child(outer, path[0]), path[1:])


def _child(outer: JsonType, name: object) -> JsonType | None:
    if EACH in outer.children:
        return outer.children.get(KEY if name is KEY else EACH)
    if isinstance(name, int):
        return next(islice(outer.children.values(), name, None), None)
    return outer.children.get(str(name))


def _parts(value: Any, copy: Any) -> Iterator[tuple[object, object, object]] | None:  # noqa: ANN401  # any two values
    """Pair the parts of a value with those of its copy, after their names; None if there are no corresponding ones."""
    if isinstance(value, _SEQUENCES) and isinstance(copy, _SEQUENCES) and len(value) == len(copy):
        return zip(count(), value, copy)
    if isinstance(value, DICTS) and isinstance(copy, DICTS) and value.keys() == copy.keys():
        keys = {key: key for key in copy}
        return (part for key, each in value.items() for part in ((KEY, key, keys[key]), (key, each, copy[key])))
    if isinstance(value, _SETS) and value == copy:
        members = {each: each for each in copy}
        return ((EACH, each, members[each]) for each in value)
    if type(value) is type(copy) and (attributes := attributes_of(type(value))) is not None:
        hidden = _HIDDEN if hasattr(value, "__pydantic_extra__") else ()
        return (
            (key, getattr(value, name, None), getattr(copy, name, None)) for key, name in (*attributes.items(), *hidden)
        )
    return None


def _meaning(value: object) -> object:
    """Return what must be equal in a value and its copy. Equal times may differ in their zones."""
    if isinstance(value, datetime | time):
        return value.replace(tzinfo=None), value.utcoffset(), zone_of(value)
    return str(value) if isinstance(value, Decimal) else value
