"""The keys of a Map, and the names of their entries in its hash."""

import typing
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from typed_raft.objects.errors import ObjectError
from typed_raft.objects.values.codec import Codec, describe_failure
from typed_raft.objects.values.json_types import JsonType, Union
from typed_raft.objects.values.time_classes import encode_json
from typed_raft.objects.values.unknown import (
    Json,
)

_KEY_KINDS: Final = frozenset({"str", "bytes", "uuid", "date", "int", "enum", "intenum", "tuple"})
_NUMBER_KINDS: Final = frozenset({"bool", "int", "float", "decimal"})
_SORTED_KINDS: Final = _NUMBER_KINDS | {"str", "bytes", "uuid", "date", "datetime", "time", "timedelta"}
_ALIASED_KINDS: Final = frozenset({"bool", "float", "decimal", "datetime", "time"})
_INT_BITS: Final = 64


class KeyCodec(Codec):
    """The codec of a Map's keys. A key that is a string in JSON is stored without quotes."""

    def __init__(self, annotation: object, label: str, *, is_sorted: bool = False) -> None:
        super().__init__(annotation, label)
        self.is_sorted: Final = is_sorted
        self.has_aliases: Final = is_sorted and any(each.kind in _ALIASED_KINDS for each in self.type.walk())
        """True if equal keys may differ in JSON, as `1.0` and `1.00` do. Then the index finds a key's entry."""
        if is_sorted and not all(map(_has_order, self.type.walk())):
            raise TypeError(
                f"{label} must have an order: a number, str, bytes, UUID, date, datetime, time, timedelta, IntEnum, "
                "StrEnum or a tuple of these."
            )
        if not (is_sorted or all(each.kind in _KEY_KINDS or _is_literal(each) for each in self.type.walk())):
            raise TypeError(f"{label} must be str, int, bytes, UUID, date, an Enum, a Literal or a tuple of these.")
        self._is_text: Final = self.traits.json_classes == {"string"}
        self._is_str: Final = annotation is str
        self._is_int: Final = annotation is int
        self.is_mixed: Final = "string" in self.traits.json_classes and not (self._is_text or is_sorted)
        """True for a Literal of strings and other values. Before it had those, its strings were stored unquoted."""

    def name_of(self, key: object, *, is_new: bool = False) -> str:
        """Return the hash field of a key, as Latin-1 text. A lookup needs only an equal key, as in a dict."""
        if self._is_str and type(key) is str and key.isascii():
            return key
        if self._is_int and type(key) is int and key.bit_length() < _INT_BITS:
            return str(key)
        encoded = self.encode(key)
        if is_new:
            self.refuse(self.check(key, encoded)[1])
        elif key != self.decode(encoded):
            self.check(key, encoded, is_result=True)
        return self._name(encoded)

    def other_names(self, key: object, spellings: Callable[[Json], list[Json]]) -> list[str]:
        """Return the hash fields of all but the first of the `spellings` of a key's parsed JSON."""
        return [self._name(encode_json(each)) for each in spellings(msgspec.json.decode(self.encode(key)))[1:]]

    def _name(self, encoded: bytes) -> str:
        is_text = self._is_text and encoded.startswith(b'"')
        return (msgspec.json.decode(encoded, type=str).encode() if is_text else encoded).decode("latin-1")

    def unquoted_name_of(self, key: object) -> str | None:
        """Return the hash field that a key had before its type was mixed, unless that is now another key's."""
        name = str.encode(key).decode("latin-1") if isinstance(key, str) else None
        return name if name is not None and self.key_of(name) == key else None

    def is_reachable(self, name: str) -> bool:
        """Return True if a lookup can find the entry with a hash field."""
        try:
            own = self.name_of(key := self.key_of(name))
        except ObjectError, TypeError:
            return False
        if self.has_aliases:  # the index finds each spelling, but not a tuple with fewer parts
            return own.count(",") == name.count(",")
        return name == own or (self.is_mixed and name == self.unquoted_name_of(key))

    def key_of(self, name: str) -> object:
        """Return the key of a hash field. Raises ObjectError."""
        encoded = name.encode("latin-1")
        try:
            if self.is_mixed:
                with suppress(TypeError):
                    return self.decode(encoded)
            return self.decode(encode_json(encoded.decode()) if self._is_text or self.is_mixed else encoded)
        except Exception as error:
            key = encoded.decode("utf-8", "replace")
            raise ObjectError(f"{self.label}, {key:.100}, cannot be read: {describe_failure(error)}.") from error


def _has_order(of: JsonType) -> bool:
    if isinstance(of, Union):
        kinds = {each.kind for each in of.children.values()}
        return kinds <= _NUMBER_KINDS or kinds == {"str"}
    if of.kind in {"enum", "intenum"}:
        return isinstance(of.annotation, type) and issubclass(of.annotation, int | str)
    return of.kind in _SORTED_KINDS or issubclass(of.cls, tuple)


def _is_literal(of: JsonType) -> bool:
    if isinstance(of, Union):
        return all(map(_is_literal, of.children.values()))
    return typing.get_origin(of.annotation) is typing.Literal
