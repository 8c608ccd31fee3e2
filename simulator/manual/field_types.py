"""The parsing of a typed-in value for a field of a machine's request, by the type of that field."""

import math
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import is_dataclass
from enum import Enum, Flag
from types import NoneType
from typing import Final, Literal, get_args, get_origin, get_type_hints

import msgspec

from actors.machines.shapes import union_members
from actors.machines.tagged import TAG

_CONSTANTS: Final[Mapping[object, list[str]]] = {bool: ["true", "false"], NoneType: ["null"]}


class FieldType:
    """An annotation, as the members of a union. A value that does not fit is left as it is, for a replica to refuse."""

    def __init__(self, hint: object) -> None:
        self._members: Final = [each for each, _ in union_members(hint, ())]
        self._named: Final = {name: value for each in self._members for name, value in _named_values(each)}

    @property
    def name(self) -> str:
        """The type without the types of its contents, such as `list | None`."""
        names = (getattr(get_origin(each) or each, "__name__", "") for each in self._members)
        return " | ".join(names).replace("NoneType", "None")

    @property
    def choices(self) -> list[str]:
        """The text of each value, if the type lists them all; otherwise empty."""
        texts = [_CONSTANTS.get(each) or list(dict(_named_values(each))) for each in self._members]
        return [text for each in texts for text in each] if all(texts) else []

    def is_json(self, text: str) -> bool:
        """Return True if `text` stands for a collection or a dataclass."""
        is_compound = any(is_dataclass(each) or get_origin(each) not in {None, Literal} for each in self._members)
        return is_compound and text.lstrip().startswith(("[", "{")) and not self._takes_any_text

    @property
    def _takes_any_text(self) -> bool:
        return str in self._members or bytes in self._members

    def scalar(self, text: str) -> object:
        """Return the JSON value for a text that is no JSON."""
        if text in self._named or self._takes_any_text:
            return self.stored(text)
        for value in self._named.values():
            if str(value) == text:
                return value
        kinds = [int if isinstance(each, type) and issubclass(each, Flag) else each for each in self._members]
        for each in (each for each in (int, float, bool, NoneType) if each in kinds):
            with suppress(msgspec.ValidationError):
                value = msgspec.convert(text, each, strict=False)
                return text if isinstance(value, float) and not math.isfinite(value) else value
        return text

    def stored(self, given: object) -> object:
        """Return decoded JSON as a replica reads it: with Base64 for the text of bytes, and values for enums' names."""
        if isinstance(given, str):
            is_bytes = bytes in self._members
            return self._named.get(given, b64encode(given.encode()).decode() if is_bytes else given)
        for member in self._members:
            origin, inner = get_origin(member), [FieldType(each) for each in get_args(member) if each is not ...]
            if not inner or origin is Literal:
                continue
            if isinstance(given, dict) and isinstance(origin, type) and issubclass(origin, dict):
                keys, values = (*inner, FieldType(int))[:2]  # a Counter names only its keys
                return {keys.stored(key): values.stored(each) for key, each in given.items()}
            if isinstance(given, list) and isinstance(origin, type) and not issubclass(origin, dict):
                return [inner[min(at, len(inner) - 1)].stored(each) for at, each in enumerate(given)]
            if isinstance(given, dict) and given.keys() == {"maxlen", "items"}:  # a bounded deque
                return given | {"items": self.stored(given["items"])}
        return self._instance(given) if isinstance(given, dict) else given

    def _instance(self, given: dict[str, object]) -> dict[str, object]:
        classes = [each for each in self._members if isinstance(each, type) and is_dataclass(each)]
        for cls in classes:  # the list grows
            if given.get(TAG, cls.__name__) == cls.__name__:
                types = field_types(cls)
                return {name: types[name].stored(each) if name in types else each for name, each in given.items()}
            classes.extend(cls.__subclasses__())
        return given

    def text(self, stored: object) -> str | None:
        """Return the printable text that `scalar` reads as a name's JSON value or a JSON string, if there is one."""
        texts = [name for name, value in self._named.items() if value == stored]
        if isinstance(stored, str):
            with suppress(ValueError):
                texts.append(b64decode(stored).decode() if bytes in self._members else stored)
        return next((each for each in texts if each.isprintable() and self.scalar(each) == stored), None)


def field_types(cls: type) -> dict[str, FieldType]:
    """Return the type of each field of a dataclass."""
    return {name: FieldType(hint) for name, hint in get_type_hints(cls).items()}


def _named_values(hint: object) -> Iterator[tuple[str, object]]:
    """Yield the name and the JSON value of each member of an enum or a `Literal`."""
    if isinstance(hint, type) and issubclass(hint, Enum):
        yield from ((name, each.value) for name, each in hint.__members__.items())
    elif get_origin(hint) is Literal:
        yield from (
            (each if isinstance(each, str) else msgspec.json.encode(each).decode(), each) for each in get_args(hint)
        )
