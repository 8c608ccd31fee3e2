"""The values of a machine as JSON: a closed list of types, and the check that a value comes back as it was."""

import math
import re
from collections.abc import Iterator
from dataclasses import fields, is_dataclass
from enum import Enum
from types import NoneType
from typing import Any, Final, Literal, NewType, TypeAliasType, Union, get_args, get_origin, get_type_hints

from msgspec import json

from actors.machines.errors import MachineError

_SCALARS: Final = (NoneType, bool, int, float, str, bytes)
_ALLOWED: Final = "None, bool, int, float, str, bytes, Enum, Literal, list[T], tuple[...], dict[K, V] or a dataclass"
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_INT_BITS_MAX: Final = 10_000


class Codec:
    """Converts the values of the type `hint`, which its errors call `name`. Each method raises MachineError."""

    def __init__(self, hint: object, name: str) -> None:
        self._name: Final = name
        try:
            _check_type(hint, name, set())
            self._decode: Final = json.Decoder(hint).decode
        except (TypeError, NameError) as error:
            raise MachineError(f"{name} cannot be stored: {error}") from None

    def dump(self, value: object, *, is_state: bool = False) -> str:
        """Return the JSON of `value`, if it comes back from that with the same types and values.

        Only a state is used further. So elsewhere an int may stand for a float, and a list may be in two places.
        """
        try:
            parts = list(_parts(value, self._name, {} if is_state else None))
            text = json.encode(value).decode()
        except (TypeError, RecursionError) as error:
            raise MachineError(f"{self._name} cannot be stored: {error}") from None
        for (path, part), (_, back) in zip(parts, _parts(self.load(text), self._name, None), strict=False):
            is_alike = type(part) is type(back) or (not is_state and (type(part), type(back)) == (int, float))
            if not is_alike or _outline(part) != _outline(back):
                raise MachineError(f"{path} is {_described(part)}, but would come back as {_described(back)}")
        return text

    def load(self, text: str) -> Any:  # noqa: ANN401
        """Decode `text`. Unlike msgspec, refuse an unknown field, which is most likely a misspelled one."""
        try:
            value = self._decode(text)
            again = json.encode(value).decode()
            unknown = None if again == text else next(_unknown(json.decode(text), json.decode(again)), None)
        except Exception as error:  # `__post_init__` may raise anything
            reason = str(error).replace("`$", f"`{self._name}")
            raise MachineError(f"{self._name} does not fit its annotations: {reason}") from error
        if unknown is not None:
            raise MachineError(f"{self._name} has no field {unknown[:40]!r}")
        return value

    def with_defaults(self, text: str) -> str:
        """Return `text` with this process's defaults for the fields that it leaves out."""
        value = self.load(text)
        for _, part in _parts(value, self._name, None):
            for field in fields(part) if is_dataclass(part) else ():
                if field.init:  # msgspec leaves a plain default in the class, and would not encode it
                    object.__setattr__(part, field.name, getattr(part, field.name))
        return self.dump(value)

    def require_all_fields(self, text: str) -> None:
        """Refuse a `text` that relies on a default. One such as the time would differ between the replicas."""
        if (missing := next(_unknown(json.decode(self.with_defaults(text)), json.decode(text)), None)) is not None:
            raise MachineError(f"{self._name} lacks the field {missing!r}: a replica fills in no defaults")


def _resolved(hint: object) -> object:
    if isinstance(hint, TypeAliasType):
        return _resolved(hint.__value__)
    return _resolved(hint.__supertype__) if isinstance(hint, NewType) else NoneType if hint is None else hint


def _is_enum(hint: object) -> bool:
    return get_origin(hint) is Literal or (isinstance(hint, type) and issubclass(hint, Enum))


def _check_type(hint: object, where: str, seen: set[object]) -> None:
    hint = _resolved(hint)
    if hint in (*_SCALARS, ..., *seen) or _is_enum(hint):
        return
    origin, arguments = get_origin(hint), get_args(hint)
    if isinstance(hint, type) and is_dataclass(hint):
        if hint.__eq__ is object.__eq__:
            raise MachineError(f"{hint.__name__} is compared by identity, which JSON does not keep: remove eq=False")
        hints = get_type_hints(hint)
        for field in fields(hint):
            json.encode(field.name)  # until then, msgspec skips a field whose name is not ASCII
            _check_type(hints[field.name], f"{hint.__name__}.{field.name}", seen | {hint})
    elif origin is dict and not ((key := _resolved(arguments[0])) in {str, int} or _is_enum(key)):
        raise MachineError(f"{where} has the type {hint}, but the keys of a dict must be str, int or an Enum")
    elif origin in {list, tuple, dict, Union, Final}:
        for each in arguments:
            _check_type(each, where, seen | {hint})
    elif (origin or hint) in {set, frozenset}:
        raise MachineError(f"{where} is a set, whose order differs between processes: use a list or a dict")
    else:
        name = hint.__name__ if isinstance(hint, type) else hint
        raise MachineError(f"{where} has the type {name}, which a machine cannot store: use {_ALLOWED}")


def _parts(value: object, path: str, places: dict[int, str] | None) -> Iterator[tuple[str, object]]:
    """Yield `value` and all that it holds, each with its path. With `places`, refuse a mutable part in two of them."""
    yield path, value
    if type(value) in _SCALARS or isinstance(value, Enum):
        if not _has_json(value):
            raise MachineError(f"{path} is {_described(value)}, which JSON cannot hold")
        return
    is_frozen = type(value) is tuple or getattr(getattr(value, "__dataclass_params__", None), "frozen", False)
    if places is not None and not is_frozen and places.setdefault(id(value), path) != path:
        raise MachineError(f"{path} and {places[id(value)]} are one object, but would come back as two: store a copy")
    for where, each in _contents(value, path):
        yield from _parts(each, where, places)


def _contents(value: object, path: str) -> Iterator[tuple[str, object]]:
    if type(value) is list or type(value) is tuple:
        yield from ((f"{path}[{index}]", each) for index, each in enumerate(value))
    elif type(value) is dict:
        for key, each in value.items():
            yield f"a key of {path}", key
            yield f"{path}[{key!r:.40}]", each
    elif is_dataclass(value):
        names = [field.name for field in fields(value)]
        for name in getattr(value, "__dict__", ()):
            if name not in names:
                raise MachineError(f"{path}.{name} is no field of its dataclass, and would be lost: declare it")
        yield from ((f"{path}.{name}", getattr(value, name, ...)) for name in names)
    else:
        raise MachineError(f"{path} is of the type {type(value).__name__}, which a machine cannot store")


def _has_json(scalar: object) -> bool:
    if type(scalar) is str:
        return scalar.isascii() or not _SURROGATE.search(scalar)
    if type(scalar) is int:
        return scalar.bit_length() <= _INT_BITS_MAX
    return type(scalar) is not float or math.isfinite(scalar)


def _outline(part: object) -> object:
    """Return what must be equal in a part itself. The parts that it holds are compared in their turn."""
    return len(part) if isinstance(part, list | tuple | dict) else None if is_dataclass(part) else part


def _described(part: object) -> str:
    is_huge = type(part) is int and not _has_json(part)
    return f"an int of over {_INT_BITS_MAX:,} bits" if is_huge else f"the {type(part).__name__} {part!r:.60}"


def _unknown(given: object, kept: object) -> Iterator[str]:
    if isinstance(given, dict) and isinstance(kept, dict):
        for name, each in given.items():
            yield from _unknown(each, kept[name]) if name in kept else (name,)
    elif isinstance(given, list) and isinstance(kept, list):
        for pair in zip(given, kept, strict=False):
            yield from _unknown(*pair)
