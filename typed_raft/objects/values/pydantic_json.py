"""The JSON of the types that only pydantic knows, such as `HttpUrl`, `SecretStr` or a `deque` in a model."""

import typing
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime
from functools import cache, cached_property, partial
from importlib import import_module
from typing import Annotated, Any, Final

import msgspec

from typed_raft.objects.values import records
from typed_raft.objects.values.annotations import DICTS, unwrap
from typed_raft.objects.values.violations import validation_error, violations_of
from util.secret_values import MASK, SECRET_KEY

_TIMES: Final = {
    **dict.fromkeys(("AwareDatetime", "NaiveDatetime", "PastDatetime", "FutureDatetime"), datetime),
    **dict.fromkeys(("PastDate", "FutureDate"), date),
}


def time_class(annotation: Any) -> type | None:  # noqa: ANN401  # any annotation
    """Return the class of the values of `AwareDatetime`, `FutureDate` and the like; None for any other type."""
    is_pydantic = isinstance(annotation, type) and annotation.__module__ == "pydantic.types"
    return _TIMES.get(annotation.__name__) if is_pydantic else None


class Adapter:
    """The encoder and decoder of one annotation. Constraints are left to the model or the codec that contains it."""

    def __init__(self, annotation: object) -> None:
        self._annotation: Final = annotation
        self._adapter: Final = import_module("pydantic").TypeAdapter(annotation)
        self.has_hooks: Final = records.may_change(self._adapter.core_schema)

    @cached_property
    def _relaxed(self) -> Any:  # noqa: ANN401  # pydantic is optional
        return import_module("pydantic").TypeAdapter(relaxed(self._annotation))

    def load(self, encoded: bytes) -> object:
        """Decode a value. Raises a `ValidationError` that is a TypeError."""
        if has_secrets := SECRET_KEY.encode() in encoded:
            encoded = msgspec.json.encode(_unmarked(msgspec.json.decode(encoded)))
        try:
            return self._adapter.validate_json(encoded, by_name=True)
        except ValueError as error:
            violations = violations_of(error)
        with suppress(ValueError):
            return self._relaxed.validate_json(encoded, by_name=True)
        if has_secrets:
            violations = [each._replace(input=MASK) for each in violations]
        raise validation_error(self._adapter.validator.title, violations)

    def dump(self, value: object) -> object:
        """Return a value in a form that msgspec encodes."""
        encoded = self._adapter.dump_json(value, round_trip=True, warnings=False)
        if MASK.encode() not in encoded:
            return msgspec.Raw(encoded)
        return _marked(self._adapter.dump_python(value, round_trip=True, warnings=False), msgspec.json.decode(encoded))


def _marked(value: object, encoded: object) -> object:
    """Replace each mask in JSON with the marked secret at the same place of `value`."""
    if isinstance(secret := getattr(value, "get_secret_value", lambda: None)(), str | bytes):
        return {SECRET_KEY: secret if isinstance(secret, str) else secret.decode()}
    if isinstance(value, DICTS) and isinstance(encoded, dict):
        return dict(zip(encoded, map(_marked, value.values(), encoded.values()), strict=True))
    if isinstance(value, list | tuple | deque | set | frozenset) and isinstance(encoded, list):
        return list(map(_marked, value, encoded))
    return encoded


def _unmarked(encoded: object) -> object:
    if not isinstance(encoded, dict):
        return list(map(_unmarked, encoded)) if isinstance(encoded, list) else encoded
    return encoded[SECRET_KEY] if list(encoded) == [SECRET_KEY] else {k: _unmarked(v) for k, v in encoded.items()}


def relaxed(annotation: object) -> Any:  # noqa: ANN401  # any annotation
    """Return an annotation for the same JSON without constraints, so that a value that violates one can be read."""
    bare, metadata = unwrap(annotation)
    origin, arguments = typing.get_origin(bare), typing.get_args(bare)
    if records.is_pydantic(bare):
        return Annotated[bare, import_module("pydantic").WrapValidator(partial(_read_model, bare))]
    if arguments and origin is not typing.Literal:
        bare = origin[*map(relaxed, arguments)]
    kept = [each for each in metadata if _decodes(each)]
    bare = time_class(bare) or bare
    return Annotated[bare, *kept] if kept else bare


def _decodes(item: object) -> bool:
    """Return True for metadata that takes part in building a value from its JSON."""
    return hasattr(item, "__get_pydantic_core_schema__") and type(item).__name__ != "AfterValidator"


def _read_model(cls: type, given: object, validate: Callable[[object], object]) -> object:
    try:
        return validate(given)
    except ValueError:
        adapters = _field_adapters(cls)
        if not isinstance(given, dict) or not given.keys() <= adapters.keys():
            raise
    return records.construct(
        cls, {name: adapters[name].load(msgspec.json.encode(each)) for name, each in given.items()}
    )


@cache
def _field_adapters(cls: type) -> dict[str, Adapter]:
    return {each.name: Adapter(each.annotation) for each in records.members_of(cls) or ()}
