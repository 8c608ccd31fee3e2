"""The fast check that a value has come back from JSON as it was."""

from collections.abc import Callable, Iterator
from dataclasses import fields
from enum import Enum
from functools import cache
from itertools import chain
from operator import attrgetter
from typing import Any, Final

from actors.machines.shapes import AS_TEXT, SCALARS

INT_BITS_MAX: Final = 10_000

_flat: Final = chain.from_iterable


def is_copy(value: object, back: object) -> bool:
    """Return whether `back` has the types and values of `value`, in which no mutable part is in two places.

    The same field of all records is compared at once, as a column, so that the loops run in C.
    """
    columns: list[tuple[list[Any], list[Any]]] = [([value], [back])]
    mutable: list[int] = []
    while columns:
        parts, backs = columns.pop()
        if (kinds := list(map(type, parts))) != list(map(type, backs)):
            return False
        if len(distinct := set(kinds)) != 1:
            columns.extend((_only(each, parts), _only(each, backs)) for each in distinct)
        elif not _have_one_outline(kind := kinds[0], parts, backs):
            return False
        elif kind not in SCALARS and not issubclass(kind, Enum):
            mutable.extend(() if is_frozen(kind) else map(id, parts))
            columns.extend(zip(_columns(kind, parts), _columns(kind, backs), strict=True))
    return len(set(mutable)) == len(mutable)


def _field_names(cls: type) -> dict[str, None]:
    return dict.fromkeys(field.name for field in fields(cls))


field_names: Final[Callable[[type], dict[str, None]]] = cache(_field_names)
"""Returns the names of the fields of a dataclass, as an ordered set."""


def is_frozen(kind: type) -> bool:
    """Return whether the instances of a container or a dataclass are immutable."""
    return kind is tuple or getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)


def _only(kind: type, parts: list[Any]) -> list[Any]:
    return [each for each in parts if type(each) is kind]


def _have_one_outline(kind: type, parts: list[Any], backs: list[Any]) -> bool:
    if kind in AS_TEXT:  # equal times may be in different zones
        return list(map(repr, parts)) == list(map(repr, backs))
    if kind in SCALARS or issubclass(kind, Enum):
        return parts == backs and (kind is not int or max(map(int.bit_length, parts)) <= INT_BITS_MAX)
    if kind in {list, tuple, dict}:
        return list(map(len, parts)) == list(map(len, backs))
    return not kind.__dictoffset__ or field_names(kind).keys() >= set(_flat(map(vars, chain(parts, backs))))


def _columns(kind: type, parts: list[Any]) -> Iterator[list[Any]]:
    if kind in {list, tuple, dict}:
        yield list(_flat(parts))
        if kind is dict:
            yield list(_flat(map(dict.values, parts)))
    else:
        yield from (list(map(attrgetter(name), parts)) for name in field_names(kind))
