"""The JSON of annotated values. Nothing is lost silently: a value must read back equal, and unknown fields are kept."""

import dataclasses
from collections.abc import Iterator
from enum import Enum
from typing import Any, Final, TypeAlias

import msgspec
from msgspec import inspect

Json: TypeAlias = Any
"""Decoded JSON without a schema."""

_encode: Final = msgspec.json.Encoder().encode
_RECORDS: Final = (inspect.DataclassType, inspect.StructType, inspect.TypedDictType, inspect.NamedTupleType)
_TEXT_KEYS: Final = (inspect.StrType, inspect.BytesType, inspect.UUIDType, inspect.DateType)
_SCALARS: Final = frozenset({str, int, bool, type(None)})


def _types_in(info: inspect.Type, seen: dict[int, inspect.Type]) -> dict[int, inspect.Type]:
    """Add a type and all types inside it to `seen`."""
    if id(info) not in seen:
        seen[id(info)] = info
        for part in msgspec.structs.astuple(info):
            for each in part if isinstance(part, tuple) else (part,):
                if isinstance(inner := each.type if isinstance(each, inspect.Field) else each, inspect.Type):
                    _types_in(inner, seen)
    return seen


class Codec:
    """The encoder and decoder of one annotation. `label` names the field or parameter in error messages."""

    def __init__(self, annotation: object, label: str) -> None:
        self.label: Final = label
        try:
            self._decoder: Final[msgspec.json.Decoder[object]] = msgspec.json.Decoder(annotation)
        except TypeError as error:
            raise TypeError(f"{label} has a type that cannot be stored as JSON: {error}") from None
        self._types: Final = list(_types_in(inspect.type_info(annotation), {}).values())
        for each in self._types:
            if isinstance(each, inspect.CustomType) and each.cls is not object:
                raise TypeError(
                    f"{label} cannot be stored as JSON, because of the type {each.cls.__name__}. Use built-in types, "
                    "dataclasses or other types that msgspec supports; a Map can only be a field of the class itself."
                )
        self.records: Final = [each.cls for each in self._types if isinstance(each, _RECORDS)]
        """The classes with named fields that a value may contain."""

    def decode(self, encoded: bytes | msgspec.Raw) -> object:
        """Decode and validate a value. Raises TypeError."""
        try:
            return self._decoder.decode(encoded)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise TypeError(f"{self.label} does not match its annotation: {error}") from None

    def encode(self, value: object) -> bytes:
        """Encode a value without validating it. Raises TypeError."""
        try:
            return _encode(value)
        except (TypeError, ValueError, RecursionError, msgspec.EncodeError) as error:
            raise TypeError(f"{self.label} cannot be stored as JSON: {error}") from None

    def encode_checked(self, value: object) -> bytes:
        """Encode and `check` a value."""
        self.check(value, encoded := self.encode(value))
        return encoded

    def check(self, value: object, encoded: bytes) -> None:
        """Raise TypeError if a value does not match the annotation, or its JSON would read back differently."""
        copy = self.decode(encoded)
        if (self.records or value != copy) and (loss := next(_losses(value, copy), None)):
            raise TypeError(f"{self.label} cannot be stored as it is: {loss}")


class KeyCodec(Codec):
    """The codec of a Map's keys. A key that is a string in JSON is stored without quotes."""

    def __init__(self, annotation: object, label: str) -> None:
        super().__init__(annotation, label)
        allowed = (*_TEXT_KEYS, inspect.IntType, inspect.EnumType, inspect.LiteralType, inspect.TupleType)
        if not all(isinstance(each, allowed) for each in self._types):
            raise TypeError(f"{label} must be str, int, bytes, UUID, date, an Enum, a Literal or a tuple of these.")
        info = self._types[0]
        choices = [each.value for each in info.cls] if isinstance(info, inspect.EnumType) else None
        choices = list(info.values) if isinstance(info, inspect.LiteralType) else choices
        self._is_text: Final = all(isinstance(c, str) for c in choices) if choices else isinstance(info, _TEXT_KEYS)
        self._is_str: Final = annotation is str

    def name_of(self, key: object) -> str:
        """Return the hash field of a key, as Latin-1 text."""
        if self._is_str and type(key) is str and key.isascii():
            return key
        encoded = self.encode_checked(key)
        return (msgspec.json.decode(encoded, type=str).encode() if self._is_text else encoded).decode("latin-1")

    def key_of(self, name: str) -> object:
        """Return the key of a hash field."""
        encoded = name.encode("latin-1")
        return self.decode(_encode(encoded.decode()) if self._is_text else encoded)


def _attributes(value: object) -> dict[str, str] | None:
    """Return the attribute names of a record by their names in JSON; None if the value is no record."""
    if isinstance(value, msgspec.Struct):
        return {each.encode_name: each.name for each in msgspec.structs.fields(value)}
    if dataclasses.is_dataclass(value):
        return {each.name: each.name for each in dataclasses.fields(value)}
    fields = getattr(type(value), "__attrs_attrs__", None)
    return None if fields is None else {each.name: each.name for each in fields}


def _losses(value: object, copy: object) -> Iterator[str]:
    """Describe the differences between a value and its decoded JSON."""
    kind = type(value)
    if kind in _SCALARS and value == copy:
        return
    if isinstance(value, list | tuple) and isinstance(copy, list | tuple):
        for pair in zip(value, copy, strict=True):
            yield from _losses(*pair)
    elif isinstance(value, dict) and isinstance(copy, dict) and value.keys() == copy.keys():
        for key, each in value.items():
            yield from _losses(each, copy[key])
    elif kind is type(copy) and (attributes := _attributes(value)) is not None:
        undeclared = (name for name in getattr(value, "__dict__", ()) if not hasattr(copy, name))
        yield from (f"{kind.__name__} declares no field {name!r}" for name in undeclared)
        for name in attributes.values():
            yield from _losses(getattr(value, name), getattr(copy, name))
    elif value != copy and not (isinstance(copy, Enum) and value == copy.value):
        yield f"{value!r:.100} would be read back as {copy!r:.100}"


def _children(value: object, encoded: Json) -> Iterator[tuple[Any, object]]:
    """Yield the parts of a value, each with its key or index in the value's JSON."""
    if isinstance(value, dict):
        yield from zip(encoded, value.values(), strict=False)
    elif isinstance(value, list | tuple):
        yield from enumerate(value)
    elif isinstance(encoded, dict):
        yield from ((key, getattr(value, name)) for key, name in (_attributes(value) or {}).items() if key in encoded)


def _paths(encoded: Json, path: str = "") -> set[str]:
    """Return the paths of all keys in JSON, without list indexes."""
    if isinstance(encoded, dict):
        return {found for key, each in encoded.items() for found in (f"{path}.{key}", *_paths(each, f"{path}.{key}"))}
    return {found for each in encoded for found in _paths(each, path)} if isinstance(encoded, list) else set()


class UnknownFields:
    """The fields inside one call's values that a newer version of the code has written.

    They belong to the Python object that was decoded around them, and follow it when it is moved or changed in place.
    """

    def __init__(self) -> None:
        self._fields: Final[dict[int, tuple[object, dict[str, Json]]]] = {}
        self._unplaced: Final[list[str]] = []
        """Descriptions of fields that cannot follow an object, because it is in a set or stored as an array."""
        self._decoded: Final[dict[int, object]] = {}
        self._kept: Final[set[int]] = set()
        self._created: Final[set[type]] = set()

    def __bool__(self) -> bool:
        return bool(self._fields or self._unplaced)

    def collect(self, value: object, known: Json, stored: Json) -> None:
        """Note the parts of the JSON `stored` that are missing in `known`, which is the JSON of its decoded `value`."""
        if not isinstance(known, dict | list) or type(known) is not type(stored):
            return
        self._decoded[id(value)] = value
        if isinstance(stored, dict):
            if unknown := {key: each for key, each in stored.items() if key not in known}:
                self._fields[id(value)] = value, unknown
        elif not isinstance(value, list | tuple) and (
            _paths(stored) - _paths(known) or (isinstance(value, msgspec.Struct) and len(stored) > len(known))
        ):
            self._unplaced.append(f"fields inside a {type(value).__name__}")
        for key, child in _children(value, known):
            if key in stored if isinstance(stored, dict) else key < len(stored):
                self.collect(child, known[key], stored[key])

    def restore(self, value: object, encoded: Json) -> Json:
        """Add the unknown fields of the objects in `value` to its JSON, and return that."""
        if isinstance(encoded, dict | list):
            for key, child in list(_children(value, encoded)):
                self.restore(child, encoded[key])
            if isinstance(encoded, dict) and id(value) in self._fields:
                self._kept.add(id(value))
                encoded |= {key: each for key, each in self._fields[id(value)][1].items() if key not in encoded}
            elif isinstance(encoded, dict) and id(value) not in self._decoded:
                self._created.add(type(value))
        return encoded

    def describe(self, *, only_lost: bool) -> str:
        """Name the unknown fields, or only those that `restore` may have missed.

        An object that is gone was deleted on purpose, unless a new one of its class appeared: that may be a copy.
        """
        found = [
            f"{type(value).__name__}.{name}"
            for key, (value, fields) in self._fields.items()
            if not only_lost or (key not in self._kept and type(value) in self._created)
            for name in fields
        ]
        return ", ".join(sorted({*found, *self._unplaced}))
