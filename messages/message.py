"""What all messages are: plain data that cannot be changed, and that is made, compared and encoded in C."""

import dataclasses
from typing import Any, ClassVar, Final

import msgspec


class _Fields:
    """The fields of a message, as the module `dataclasses` wants to know them; worked out when it first does."""

    def __init__(self) -> None:
        self._known: Final[dict[type[msgspec.Struct], dict[str, dataclasses.Field[Any]]]] = {}

    def __get__(self, message: object, kind: type[msgspec.Struct]) -> dict[str, dataclasses.Field[Any]]:
        if kind not in self._known:
            named = [(each.name, each.type, _default(each)) for each in msgspec.structs.fields(kind)]
            twin = dataclasses.make_dataclass(kind.__name__, named, kw_only=True)
            self._known[kind] = {field.name: field for field in dataclasses.fields(twin)}
        return self._known[kind]


def _default(field: msgspec.structs.FieldInfo) -> Any:  # noqa: ANN401 - what mypy takes `dataclasses.field` for
    return dataclasses.field() if field.default is msgspec.NODEFAULT else dataclasses.field(default=field.default)


_FROZEN: Final = vars(dataclasses.make_dataclass("Frozen", (), frozen=True))["__dataclass_params__"]
"""What kind of dataclass a message is taken for: `pprint` asks that."""


class Message(msgspec.Struct, frozen=True, kw_only=True):
    """The base of every message: like a frozen dataclass, which takes eight times as long to be made.

    `fields`, `replace`, `asdict` and `is_dataclass` of the module `dataclasses` do with it what they do with these.
    """

    __dataclass_fields__: ClassVar[dict[str, dataclasses.Field[Any]]] = _Fields()  # type: ignore[assignment]
    __dataclass_params__: ClassVar[object] = _FROZEN
