"""The values of a machine as JSON that their annotations decode, and the check that a value comes back as it was."""

import math
import re
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import fields, is_dataclass
from decimal import Decimal, localcontext
from enum import Enum
from typing import Any, Final

from msgspec import ValidationError, json

from actors.machines import tagged
from actors.machines.code import Code
from actors.machines.columns import INT_BITS_MAX, field_names, is_copy
from actors.machines.errors import MachineError
from actors.machines.shapes import AS_TEXT, SCALARS, Shape

_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_STAND_INS: Final = frozenset({(int, float), (int, Decimal), (Counter, dict)})
"""Types that may come back as the annotated type, with an equal value."""


class Codec:
    """Converts the values of the type `hint`, which its errors call `name`. Each method raises MachineError."""

    def __init__(self, hint: object, name: str, code: Code) -> None:
        self._name: Final = name
        self._code: Final = code
        self.shape: Final = Shape(hint, name, {})
        shapes = self.shape.reached()
        self.classes: Final = [each for shape in shapes for each in (*shape.classes, *shape.enums)]
        """The dataclasses and enums that the annotations name."""
        self.is_native: Final = all(each.is_native for each in shapes)
        """Whether msgspec can decode the type."""
        try:
            self._decode: Final = json.Decoder(hint if self.is_native else Any).decode
        except (TypeError, NameError) as error:
            raise MachineError(f"{name} cannot be stored: {error}") from None

    def native(self, value: object) -> str | None:
        """Return msgspec's JSON of `value`, if msgspec restores it exactly from that."""
        if self.is_native:
            with suppress(Exception), localcontext(self._code.decimal_context):  # `__post_init__` may raise anything
                if is_copy(value, self._decode(text := json.encode(value))):
                    return text.decode()
        return None

    def dump(self, value: object) -> str:
        """Return the JSON of a request or a result, if it comes back from that with the same types and values.

        Unlike in a state, an int may stand for a float, and a list may be in two places.
        """
        if (text := self.native(value)) is not None:
            return text
        try:
            parts = list(_parts(value, self._name))
            text = self._encoded(value, is_tagged=any(self._needs_tag(each) for _, each in parts))
        except (TypeError, RecursionError) as error:
            raise MachineError(f"{self._name} cannot be stored: {error}") from None
        for (path, part), (_, back) in zip(parts, _parts(self.load(text), self._name), strict=False):
            is_alike = type(part) is type(back) or (type(part), type(back)) in _STAND_INS
            if not is_alike or _outline(part) != _outline(back):
                raise MachineError(f"{path} is {described(part)}, but would come back as {described(back)}")
        return text

    def _needs_tag(self, part: object) -> bool:
        """Return whether `part` may be in the place of one of its base classes."""
        return is_dataclass(part) and any(each in self.classes for each in type(part).__mro__[1:])

    def _encoded(self, value: object, *, is_tagged: bool) -> str:
        return json.encode(tagged.written(value, self.shape) if is_tagged or not self.is_native else value).decode()

    def load(self, text: str) -> Any:  # noqa: ANN401
        """Decode `text`. Unlike msgspec, refuse an unknown field, which is most likely a misspelled one."""
        try:
            with localcontext(self._code.decimal_context):
                if not self.is_native or (f'"{tagged.TAG}"' in text and tagged.has_tag(json.decode(text), self.shape)):
                    return tagged.read(json.decode(text), self.shape, self._name, self._code)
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
        for _, part in _parts(value, self._name):
            for field in fields(part) if is_dataclass(part) else ():
                if field.init:  # msgspec leaves a plain default in the class, and would not encode it
                    object.__setattr__(part, field.name, getattr(part, field.name))
        return self.dump(value)

    def require_all_fields(self, text: str) -> None:
        """Refuse a `text` that relies on a default. One such as the time would differ between the replicas."""
        if (missing := next(_unknown(json.decode(self.with_defaults(text)), json.decode(text)), None)) is not None:
            raise MachineError(f"{self._name} lacks the field {missing!r}: a replica fills in no defaults")


def require_fields(value: object, path: str) -> None:
    """Refuse an instance of a dataclass with an attribute that is no field."""
    for name in getattr(value, "__dict__", ()):
        if name not in field_names(type(value)):
            raise MachineError(f"{path}.{name} is no field of its dataclass, and would be lost: declare it")


def _parts(value: object, path: str) -> Iterator[tuple[str, object]]:
    """Yield `value` and all that it holds, each with its path."""
    yield path, value
    if type(value) in SCALARS or isinstance(value, Enum):
        if not has_json(value):
            raise without_json(value, path)
        return
    for where, each in _contents(value, path):
        yield from _parts(each, where)


def _contents(value: object, path: str) -> Iterator[tuple[str, object]]:
    if type(value) is list or type(value) is tuple or type(value) is deque:
        yield from ((f"{path}[{index}]", each) for index, each in enumerate(value))
    elif type(value) is dict or type(value) is Counter:
        for key, each in value.items():
            yield f"a key of {path}", key
            yield f"{path}[{key!r:.40}]", each
    elif is_dataclass(value):
        require_fields(value, path)
        yield from ((f"{path}.{name}", getattr(value, name, ...)) for name in field_names(type(value)))
    else:
        raise MachineError(f"{path} is of the type {type(value).__name__}, which a machine cannot store")


def has_json(scalar: object) -> bool:
    """Return whether JSON can hold a scalar."""
    if type(scalar) is str:
        return scalar.isascii() or not _SURROGATE.search(scalar)
    if type(scalar) is int:
        return scalar.bit_length() <= INT_BITS_MAX
    if type(scalar) in AS_TEXT:
        with suppress(ValidationError):
            return repr(json.decode(json.encode(scalar), type=type(scalar))) == repr(scalar)
        return False
    return type(scalar) is not float or math.isfinite(scalar)


def without_json(scalar: object, path: str) -> MachineError:
    """Return the error for a scalar that JSON cannot hold."""
    advice = ": convert it to UTC" if getattr(scalar, "tzinfo", None) else ""
    return MachineError(f"{path} is {described(scalar)}, which JSON cannot hold{advice}")


def _outline(part: object) -> object:
    """Return what must be equal in a part itself. The parts that it holds are compared in their turn."""
    if isinstance(part, Decimal) and part.is_nan():
        return str(part)
    return len(part) if isinstance(part, list | tuple | deque | dict) else None if is_dataclass(part) else part


def described(part: object) -> str:
    """Name a value and its type, for an error."""
    is_huge = type(part) is int and not has_json(part)
    return f"an int of over {INT_BITS_MAX:,} bits" if is_huge else f"the {type(part).__name__} {part!r:.60}"


def _unknown(given: object, kept: object) -> Iterator[str]:
    if isinstance(given, dict) and isinstance(kept, dict):
        for name, each in given.items():
            yield from _unknown(each, kept[name]) if name in kept else (name,)
    elif isinstance(given, list) and isinstance(kept, list):
        for pair in zip(given, kept, strict=False):
            yield from _unknown(*pair)
