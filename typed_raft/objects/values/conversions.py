"""The closed lists of the values that may come back with another class, and of those that can be constants."""

import gc
import inspect
import sys
from collections import Counter
from collections.abc import MutableMapping, MutableSequence, MutableSet
from contextlib import suppress
from datetime import date, datetime, time, tzinfo
from enum import Enum
from functools import cached_property, partial
from logging import Logger, LoggerAdapter
from operator import countOf
from types import BuiltinFunctionType, EllipsisType, MappingProxyType, MethodType, NoneType
from typing import Any, Final
from uuid import UUID

from typed_raft.objects.values.annotations import DICTS, FROZEN_DICT, is_form, is_sentinel
from typed_raft.objects.values.records import attributes_of, is_frozen
from typed_raft.objects.values.time_classes import declared_time

_COLLECTIONS: Final[tuple[type, ...]] = (list, tuple, set, frozenset, *DICTS)
_CONVERTED: Final = frozenset({int, float, str, bytes, bytearray, memoryview, *_COLLECTIONS})
_BASES: Final = (*_COLLECTIONS, date, datetime, time, UUID)
"""The classes whose subclasses get the same JSON."""
_USUAL: Final = frozenset({*_CONVERTED, *_BASES})
_MUTABLE: Final = MutableMapping, MutableSequence, MutableSet
_TRUSTED: Final = sys.stdlib_module_names | {"pydantic", "pydantic_core"}
"""The libraries that keep Python's rule that only an immutable class has a hash of its value."""
_WITHOUT_DATA: Final = (
    *(NoneType, EllipsisType, Enum, tzinfo, Logger, LoggerAdapter),
    *(BuiltinFunctionType, MethodType, partial),
)
_TOOLS: Final = (
    *("structlog.", "loguru.", "operator.", "_struct.Struct", "string.Template"),
    *("msgspec.json.", "msgspec.msgpack.", "msgspec.UnsetType", "pydantic.type_adapter."),
)
"""The starts of the full names of further such classes, whose modules need not be imported."""


def is_convertible(value: object) -> bool:
    """Return True if a value may be stored as an equal one of the declared type: it has no behaviour of its own."""
    cls = type(value)  # a class of `read_only` equals its base, and one of freezegun stands in for it
    return cls in _CONVERTED or isinstance(value, Enum) or declared_time(cls) is not None


def holds_subclass(value: object, levels: int) -> bool:
    """Return True if the first levels inside a collection have a subclass of `_BASES`. It is faster than a walk."""
    parts = value if type(value) is list else gc.get_referents(value)
    while parts:
        first = type(parts[0])
        is_uniform = first is type(parts[-1]) and countOf(map(type, parts), first) == len(parts)  # faster than a set
        for cls in (first,) if is_uniform else set(map(type, parts)):
            if cls not in _USUAL and issubclass(cls, _BASES):
                return True
        if not (levels := levels - 1):
            break
        parts = gc.get_referents(*parts)
    return False


def plain_form(value: object, copy: object) -> str:
    """Advise on a value whose class would not come back, but that of `copy`."""
    if type(copy) is Counter:
        return "write collections.Counter(value)"
    if isinstance(value, Counter):
        return "declare Counter[K], or write dict(value)"
    if isinstance(value, datetime):
        return "write datetime.combine(value.date(), value.timetz())"
    if isinstance(value, date | time):
        return f"write {'date' if isinstance(value, date) else 'time'}.fromisoformat(value.isoformat())"
    if attributes_of(type(value)) is None:
        for base in type(value).__mro__[1:]:
            if base in _CONVERTED:
                return f"write {base.__name__}(value)"
    return "declare its class, or write a value of the declared type"


def can_change(value: Any) -> bool:  # noqa: ANN401  # any attribute of a class
    """Return False for code, and for a value that is immutable at every depth, as far as its class shows that."""
    cls: Any = type(value)
    if isinstance(value, _WITHOUT_DATA) or is_form(value) or is_sentinel(value) or cls is object:
        return False
    if f"{cls.__module__}.{cls.__name__}".startswith(_TOOLS):
        return False
    if (names := attributes_of(cls)) is not None:
        return not is_frozen(cls) or any(can_change(getattr(value, name, None)) for name in names.values())
    if isinstance(value, tuple | frozenset):
        return any(map(can_change, value))
    if cls is MappingProxyType or (cls is FROZEN_DICT and cls is not dict):
        return any(map(can_change, value.items()))
    is_trusted = cls.__module__.partition(".")[0] in _TRUSTED or declared_time(cls)
    has_hash = cls.__hash__ not in {None, object.__hash__}
    return not (hasattr(cls, "__get__") or (has_hash and (is_trusted or _is_sealed(value))))


def _is_sealed(value: object) -> bool:
    """Return True if a value is hashable by its contents, and has no public part that can be assigned or changed."""
    cls, contents = type(value), {}
    if isinstance(value, _MUTABLE):
        return False
    for name in (each for each in dir(value) if not each.startswith("_")):
        member = inspect.getattr_static(cls, name, None)
        is_method = hasattr(type(member), "__get__") and not inspect.isdatadescriptor(member)
        if isinstance(member, cached_property) or (is_method and name not in getattr(value, "__dict__", ())):
            continue
        with suppress(Exception):  # an empty slot, or a getter that fails
            content = getattr(value, name)
            if not isinstance(member, property) or member.fset is not None:
                contents[name] = content
            elif isinstance(content, _MUTABLE) and content is getattr(value, name):  # it is no copy
                return False
    try:
        hash((value, *contents.values()))
    except TypeError:
        return False
    for name, content in contents.items():
        with suppress(Exception):  # only an attempt shows what `__setattr__` or a class in C allows
            setattr(value, name, content)
            return False
    return cls.__eq__ is not object.__eq__
