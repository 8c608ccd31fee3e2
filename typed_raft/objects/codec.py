"""The JSON of annotated values. A value reads back with the same type and meaning, or it is refused."""

import typing
from collections.abc import Iterator
from datetime import datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any, Final

import msgspec

from typed_raft.objects.json_types import JSON_CLASSES, Record, json_class, json_type
from typed_raft.objects.records import attributes_of, is_constant
from typed_raft.objects.shapes import accepts, shape_of
from typed_raft.objects.unknown import UnknownFields
from typed_raft.objects.zones import zone_of

_encode: Final = msgspec.json.Encoder().encode
_SCALARS: Final = frozenset({str, int, bool, float, bytes, type(None)})
_KEY_KINDS: Final = frozenset({"str", "bytes", "uuid", "date", "int", "enum", "intenum", "tuple"})


class Codec:
    """The encoder and decoder of one annotation. `label` names the field or parameter in error messages."""

    def __init__(self, annotation: object, label: str) -> None:
        self.label: Final = label
        try:
            self.type: Final = json_type(annotation)
        except TypeError as error:
            raise TypeError(f"{label} cannot be stored as JSON: {error}") from None
        types = list(self.type.walk())
        self._load: Final = self.type.load
        self._is_native: Final = self.type.is_native
        self._is_concrete: Final = not any(
            each.kind == "any" or getattr(typing.get_origin(each.annotation), "__module__", "") == "collections.abc"
            for each in types
        )
        kinds = shape_of(self.type)[""]
        self.json_classes: Final = {each for each in {*JSON_CLASSES.values(), "string"} if accepts(kinds, each)}
        """The classes of JSON value that may decode."""
        self.records: Final = [each.cls for each in types if isinstance(each, Record)]
        """The classes with named fields that a value may contain."""
        self.generated: Final = {
            str(each.positions.get(member.key, member.key))
            for each in types
            if isinstance(each, Record)
            for member in each.members
            if member.factory is not None and not is_constant(member.factory)
        }
        """The names of their fields whose defaults may differ from call to call."""

    def decode(self, encoded: bytes | msgspec.Raw) -> object:
        """Decode and validate a value. Raises TypeError."""
        try:
            return self._load(encoded)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise TypeError(f"{self.label} does not match its annotation: {error}") from None

    def decode_whole(self, encoded: bytes | msgspec.Raw) -> object:
        """Decode a value, and raise TypeError if it has a field that the annotation lacks."""
        value = self.decode(encoded)
        if self.records and (known := self.encode(value)) != bytes(encoded):
            unknown = UnknownFields()
            unknown.collect(value, msgspec.json.decode(known), msgspec.json.decode(encoded))
            if unknown:
                names = unknown.describe(only_lost=False)
                raise TypeError(f"{self.label} has fields that the node's code lacks: {names}")
        return value

    def encode(self, value: object) -> bytes:
        """Encode a value without validating it. Raises TypeError."""
        try:
            return _encode(value if self._is_native else self.type.dump(value))
        except (TypeError, ValueError, RecursionError, msgspec.EncodeError) as error:
            raise TypeError(f"{self.label} cannot be stored as JSON: {error}") from None

    def encode_checked(self, value: object, *, converts: bool = False) -> bytes:
        """Encode and `check` a value."""
        self.check(value, encoded := self.encode(value), converts=converts)
        return encoded

    def check(self, value: object, encoded: bytes, *, converts: bool = False, is_unchanged: bool = False) -> None:
        """Raise TypeError if a value does not match the annotation, or its JSON would read back differently.

        With `converts`, an equal value of another type may stand for the declared one, such as a tuple for a list. That
        also holds for a value that `is_unchanged` since it was read, whose types only its class's defaults decide.
        """
        copy = self.decode(encoded)
        if type(value) is type(copy) and type(value) in _SCALARS and value == copy:
            return
        if loss := next(_losses(value, copy, is_unchanged or (converts and self._is_concrete)), None):
            raise TypeError(f"{self.label} cannot be stored as it is: {loss}")


class KeyCodec(Codec):
    """The codec of a Map's keys. A key that is a string in JSON is stored without quotes."""

    def __init__(self, annotation: object, label: str) -> None:
        super().__init__(annotation, label)
        if not all(
            each.kind in _KEY_KINDS or typing.get_origin(each.annotation) is typing.Literal for each in self.type.walk()
        ):
            raise TypeError(f"{label} must be str, int, bytes, UUID, date, an Enum, a Literal or a tuple of these.")
        self._is_text: Final = json_class(self.type.kind) == "string"
        self._is_str: Final = annotation is str

    def name_of(self, key: object, *, is_new: bool = False) -> str:
        """Return the hash field of a key, as Latin-1 text. A lookup needs only an equal key, as in a dict."""
        if self._is_str and type(key) is str and key.isascii():
            return key
        encoded = self.encode(key)
        if is_new or key != self.decode(encoded):
            self.check(key, encoded, converts=True)
        return (msgspec.json.decode(encoded, type=str).encode() if self._is_text else encoded).decode("latin-1")

    def key_of(self, name: str) -> object:
        """Return the key of a hash field."""
        encoded = name.encode("latin-1")
        return self.decode(_encode(encoded.decode()) if self._is_text else encoded)


def _losses(value: Any, copy: Any, converts: bool) -> Iterator[str]:  # noqa: ANN401  # any two values
    """Describe the differences between a value and its decoded JSON."""
    kind = type(value)
    if kind is not type(copy):
        if kind is int and type(copy) in {float, Decimal} and value == copy:
            return
        if converts and isinstance(copy, Enum) and value == copy.value:
            return
        if not converts or isinstance(value, type(copy)):
            yield f"the {kind.__name__} {value!r:.100} would be read back as {type(copy).__name__} {copy!r:.100}"
            return
    if (pairs := _pairs(value, copy)) is not None:
        if attributes_of(kind) is not None:
            undeclared = (name for name in getattr(value, "__dict__", ()) if not hasattr(copy, name))
            yield from (f"{kind.__name__} declares no field {name!r}" for name in undeclared)
        for part, its_copy in pairs:
            if type(part) not in _SCALARS or type(part) is not type(its_copy) or part != its_copy:
                yield from _losses(part, its_copy, converts)
    elif _meaning(value) != _meaning(copy):
        yield f"{value!r:.100} would be read back as {copy!r:.100}"


def _pairs(value: Any, copy: Any) -> Iterator[tuple[object, object]] | None:  # noqa: ANN401  # any two values
    """Pair the parts of a value with those of its copy. Return None if it has none, or they do not correspond."""
    if isinstance(value, list | tuple) and isinstance(copy, list | tuple) and len(value) == len(copy):
        return zip(value, copy, strict=True)
    if isinstance(value, dict) and isinstance(copy, dict) and value.keys() == copy.keys():
        keys = {key: key for key in copy}
        return (pair for key, each in value.items() for pair in ((key, keys[key]), (each, copy[key])))
    if isinstance(value, set | frozenset) and value == copy:
        members = {each: each for each in copy}
        return ((each, members[each]) for each in value)
    if type(value) is type(copy) and (attributes := attributes_of(type(value))) is not None:
        hidden = ("__pydantic_extra__", "__pydantic_private__") if hasattr(value, "__pydantic_extra__") else ()
        return ((getattr(value, name, None), getattr(copy, name, None)) for name in (*attributes.values(), *hidden))
    return None


def _meaning(value: object) -> object:
    """Return what must be equal in a value and its copy. Equal times may differ in their zones."""
    if isinstance(value, datetime | time):
        return value.replace(tzinfo=None), value.utcoffset(), zone_of(value)
    return str(value) if isinstance(value, Decimal) else value
