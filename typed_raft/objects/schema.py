"""The fields and methods of a replicated class, from its annotations. A mistake raises TypeError with the remedy."""

import inspect
import typing
from collections.abc import Callable, Mapping, Sequence
from types import GenericAlias
from typing import ClassVar, Final, NamedTuple, TypeVar

import msgspec

from typed_raft.objects.codec import Codec, KeyCodec, UnknownFields
from typed_raft.objects.map import Map

_T = TypeVar("_T")
_arguments: Final = msgspec.json.Decoder(list[msgspec.Raw] | dict[str, msgspec.Raw])


class Field(NamedTuple):
    """A declared field: a Map with the codec of its `keys`, or a plain field with the JSON of its `default`."""

    values: Codec
    queries: Mapping[str, "Signature"]
    """The queries that read the field from outside, by method name."""
    keys: KeyCodec | None = None
    default: bytes = b""


def field_of(owner: str, name: str, annotation: object, default: object) -> Field | None:
    """Describe an annotated attribute, whose `default` may be `msgspec.NODEFAULT`. Return None for a constant."""
    label, origin = f"{owner}.{name}", typing.get_origin(annotation) or annotation
    if origin is ClassVar or origin is Final:
        return None
    if origin is Map:
        if not typing.get_args(annotation):
            raise TypeError(f"{label} needs the types of its keys and values, as in Map[str, int].")
        if default is not msgspec.NODEFAULT:
            raise TypeError(f"{label} is a Map, which starts empty: remove its default.")
        key, value = typing.get_args(annotation)
        keys, values = KeyCodec(key, f"A key of {label}"), Codec(value, f"A value of {label}")
        return Field(values, _map_queries(label, name, key, value), keys)
    codec = Codec(annotation, label)
    if default is msgspec.NODEFAULT:
        raise TypeError(f"{label} needs a default, which is its value until a command assigns one.")
    read = Signature(lambda self: getattr(self, name), label, {"return": annotation}, is_query=True)
    return Field(codec, {name: read}, default=Codec(annotation, f"The default of {label}").encode_checked(default))


def _map_queries(label: str, name: str, key_type: object, value_type: object) -> dict[str, "Signature"]:
    def get(self: object, key: object) -> list[object]:
        return [getattr(self, name)[key]] if key in getattr(self, name) else []

    pair = GenericAlias(tuple, (key_type, value_type))
    queries: dict[str, tuple[Callable[..., object], object]] = {
        "get": (get, GenericAlias(list, (value_type,))),
        "len": (lambda self: len(getattr(self, name)), int),
        "keys": (lambda self: list(getattr(self, name)), GenericAlias(list, (key_type,))),
        "items": (lambda self: list(getattr(self, name).items()), GenericAlias(list, (pair,))),
    }
    return {
        f"{name}.{query}": Signature(function, label, {"key": key_type, "return": result}, is_query=True)
        for query, (function, result) in queries.items()
    }


def check_function(function: Callable[..., object]) -> None:
    """Raise TypeError unless `function` can be a command or query, as far as that shows without its types."""
    if not inspect.isfunction(function):
        raise TypeError(f"@command and @query apply to ordinary methods, not to {function!r}.")
    label = function.__qualname__
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{label} must be 'def', not 'async def'. To await it, call {function.__name__}.aio(...).")
    if inspect.isgeneratorfunction(function):
        raise TypeError(f"{label} must not yield: return a list.")
    parameters = list(inspect.signature(function).parameters.values())
    if not parameters:
        raise TypeError(f"{label} needs the parameter 'self'.")
    for each in parameters[1:]:
        if each.kind not in {each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY}:
            raise TypeError(f"{label} must not have *args, **kwargs or positional-only parameters, like {each.name!r}.")
        if each.annotation is each.empty:
            raise TypeError(f"{label} needs an annotation for its parameter {each.name!r}.")
    if "return" not in function.__annotations__:
        raise TypeError(f"{label} needs a return annotation, such as '-> None'.")


class Signature:
    """The codecs of a method's parameters and result."""

    def __init__(
        self, function: Callable[..., object], label: str, hints: Mapping[str, object], *, is_query: bool
    ) -> None:
        self.function: Final = function
        self.is_query: Final = is_query
        self._label: Final = label
        parameters = list(inspect.signature(function).parameters.values())[1:]
        self._codecs: Final = {
            p.name: Codec(hints[p.name], f"Argument {p.name!r} of {self._label}") for p in parameters
        }
        self._positional: Final = [each.name for each in parameters if each.kind is each.POSITIONAL_OR_KEYWORD]
        self.result: Final = Codec(hints["return"], f"The result of {self._label}")

    def encode_arguments(self, positional: tuple[object, ...], keywords: Mapping[str, object]) -> bytes:
        """Encode a call's arguments as a JSON object. The node fills in the defaults."""
        named = self._by_name(positional)
        if twice := named.keys() & keywords.keys():
            raise TypeError(f"{self._label} got multiple values for argument {min(twice)!r}")
        named.update(keywords)
        encoded = {name: msgspec.Raw(self._codec(name).encode_checked(value)) for name, value in named.items()}
        return msgspec.json.encode(encoded)

    def decode_arguments(self, encoded: bytes) -> dict[str, object]:
        """Decode and validate a JSON array or object of arguments. A field that the code lacks is refused."""
        try:
            given = _arguments.decode(encoded)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise TypeError(f"The arguments of {self._label} must be a JSON array or object: {error}") from None
        found = {}
        for name, raw in (given if isinstance(given, dict) else self._by_name(given)).items():
            codec = self._codec(name)
            value = found[name] = codec.decode(raw)
            if codec.records and (known := codec.encode(value)) != bytes(raw):
                unknown = UnknownFields()
                unknown.collect(value, msgspec.json.decode(known), msgspec.json.decode(raw))
                if unknown:
                    names = unknown.describe(only_lost=False)
                    raise TypeError(f"{codec.label} has fields that the node's code lacks: {names}")
        return found

    def _by_name(self, positional: Sequence[_T]) -> dict[str, _T]:
        if len(positional) > len(self._positional):
            raise TypeError(f"{self._label} takes {len(self._positional)} positional arguments, not {len(positional)}")
        return dict(zip(self._positional, positional, strict=False))

    def _codec(self, name: str) -> Codec:
        if name not in self._codecs:
            raise TypeError(f"{self._label} has no parameter {name!r:.100}")
        return self._codecs[name]


class Schema(NamedTuple):
    """The fields and the methods of a class, by name. The methods include the queries of the fields."""

    fields: Mapping[str, Field]
    methods: Mapping[str, Signature]
