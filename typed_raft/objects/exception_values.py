"""The values in an exception, which have no annotations, as JSON that names their types."""

import sys
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec

from typed_raft.objects.codec import Codec, CopyCodec

TEXT_MAX: Final = 10_000
"""Maximum length of an exception's message, of its traceback, and of the JSON of each argument and attribute."""

_CONTAINERS: Final[dict[str, Any]] = {each.__name__: each for each in (list, tuple, set, frozenset, dict)}


class TypedValue(NamedTuple):
    """A value and its class. `module` is empty for the module of the object's class."""

    module: str
    type: str
    json: msgspec.Raw


class Unsent:
    """The placeholder for a value in an exception that could not be sent. Only its description is known."""

    def __init__(self, description: str) -> None:
        self._description: Final = description

    def __repr__(self) -> str:
        return f"<not sent: {self._description}>"


def describe(value: object, home: str) -> TypedValue | None:
    """Return a value with its type; None if it is too large, or would not read back the same."""
    with suppress(Exception):
        if len((typed := _describe(value, home)).json) <= TEXT_MAX:
            return typed
    return None


def _describe(value: Any, home: str) -> TypedValue:  # noqa: ANN401  # any value
    kind: type = type(value)
    if kind in _CONTAINERS.values():
        encoded = msgspec.json.encode([_describe(each, home) for each in (value.items() if kind is dict else value)])
    else:
        encoded = _codec(kind).encode_checked(value)
    return TypedValue("" if kind.__module__ == home else kind.__module__, kind.__qualname__, msgspec.Raw(encoded))


def rebuild(typed: TypedValue, home: str) -> object:
    """Return the value of `describe`. Raises an exception if this process has not imported its class."""
    if typed.module == "builtins" and typed.type in _CONTAINERS:
        parts = msgspec.json.decode(typed.json, type=list[TypedValue])
        return _CONTAINERS[typed.type](rebuild(each, home) for each in parts)
    if typed[:2] == ("builtins", "NoneType"):
        return None
    return _codec(find_class(typed.module or home, typed.type)).decode_whole(typed.json)


def find_class(module: str, name: str) -> type:
    """Return a class of a module that is already imported. Raises KeyError or TypeError."""
    found: object = sys.modules[module]
    for part in name.split("."):
        found = vars(found)[part]
    if not isinstance(found, type):
        raise TypeError(f"{module}.{name} is no class")
    return found


@lru_cache(256)
def _codec(kind: type) -> Codec:
    return CopyCodec(kind, "A value of an exception")
