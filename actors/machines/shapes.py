"""The types that a machine may use, and the form that each has in JSON."""

from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import InitVar, fields, is_dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cache
from types import GenericAlias, NoneType
from typing import (
    Annotated,
    Any,
    Final,
    ForwardRef,
    Literal,
    NewType,
    TypeAliasType,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)
from uuid import UUID

from msgspec import Meta, Struct, json

from actors.machines.errors import MachineError

AS_TEXT: Final = (date, datetime, time, timedelta, UUID)
"""JSON holds these as text, in their standard formats."""
SCALARS: Final = frozenset({NoneType, bool, int, float, str, bytes, Decimal, *AS_TEXT})

_ALLOWED: Final = (
    "None, bool, int, float, Decimal, str, bytes, date, datetime, time, timedelta, UUID, Enum, Literal, list[T], "
    "tuple[...], deque[T], dict[K, V], Counter[K] or a dataclass"
)


class Bounded(Struct, forbid_unknown_fields=True):
    """The JSON of a deque with a `maxlen`."""

    maxlen: int
    items: list[Any]


class Shape:
    """The annotation `hint` of the field `where`, as the members of a union. Raises MachineError."""

    def __init__(self, hint: object, where: str, above: Mapping[int, Shape]) -> None:
        self._where: Final = where
        self._hint: Final = hint
        self._instances: Final[list[type]] = []
        self._literals: Final[list[object]] = []
        self.classes: Final[list[type]] = []
        self.enums: Final[list[type]] = []
        self.array: type | None = None
        self.items: list[Shape] = []
        """One shape for each position of a tuple of fixed length, or else one for all items."""
        self._length: int | None = None
        self._keys: Shape | None = None
        self.mapping: type | None = None
        self.values: Shape | None = None
        self.is_native = True
        """Whether msgspec can decode it, if it can decode the shapes within."""
        try:
            outlines = [self._add(*each, {**above, id(hint): self}) for each in union_members(hint, ())]
            self.outline: Final[Any] = Union[*outlines]
            """The type without the types of its contents, against which msgspec checks one level."""
            json.Decoder(self.outline)
        except (TypeError, NameError, AttributeError, RecursionError) as error:
            raise MachineError(f"{where} cannot be stored: {error}") from None

    def _add(self, hint: Any, limits: tuple[Meta, ...], above: Mapping[int, Shape]) -> Any:  # noqa: ANN401
        origin, arguments, outline = get_origin(hint), get_args(hint), hint
        if origin is Literal:
            self._literals.extend(arguments)
        else:
            self._instances.extend((origin or hint, int) if hint is float or hint is Decimal else (origin or hint,))
        if isinstance(hint, type) and is_dataclass(hint):
            self._require(self.mapping is None and self.array is not deque)
            self.is_native &= not self.classes
            self.classes.append(hint)
            return dict[str, Any]
        if origin in {list, tuple} or (origin is deque and arguments):
            self._require(self.array is None and not (origin is deque and (self.classes or self.mapping)))
            self.array, self.items = origin, [self._within(each, above) for each in arguments if each is not ...]
            self._length = len(arguments) if origin is tuple and arguments and ... not in arguments else None
            outline = list if self._length is None else GenericAlias(tuple, (Any,) * self._length)
        elif (origin, len(arguments)) in {(dict, 2), (Counter, 1)}:
            self._require(self.mapping is None and not self.classes and self.array is not deque)
            self.mapping, self.values = origin, self._within((*arguments, int)[1], above)
            outline = GenericAlias(dict, (self._key(arguments[0]), Any))
            self._keys = self._within(arguments[0], above)
        elif not self._is_enum(hint) and not (isinstance(hint, type) and hint in SCALARS):
            raise MachineError(f"{self._where} {_objection(hint)}")
        self.is_native &= origin not in {deque, Counter}
        outline = Annotated[outline, *limits] if limits else outline
        return outline | Bounded if origin is deque else outline

    def _require(self, is_distinct: object) -> None:
        if not is_distinct:
            advice = "make each of them a dataclass"
            raise MachineError(f"{self._where} cannot be stored: members of its union look alike in JSON; {advice}")

    def _within(self, hint: object, above: Mapping[int, Shape]) -> Shape:
        self.is_native &= id(hint) not in above  # a recursive alias
        return above.get(id(hint)) or Shape(hint, self._where, above)

    def _key(self, hint: object) -> object:
        (key, limits), *others = union_members(hint, ())
        if others or not (key in (str, int, Decimal, *AS_TEXT) or self._is_enum(key)):
            rule = "the keys of a dict must be str, int, Decimal, UUID, a date, a time or an Enum"
            raise MachineError(f"{self._where} has keys of the type {getattr(hint, '__name__', hint)}, but {rule}")
        return Annotated[key, *limits] if limits else key

    def _is_enum(self, hint: object) -> bool:
        if isinstance(hint, type) and issubclass(hint, Enum):
            self.enums.append(hint)
            return True
        return get_origin(hint) is Literal

    def item(self, index: int) -> Shape | None:
        """Return the shape of an item of the array; None for a bare `typing.List`."""
        return self.items[min(index, len(self.items) - 1)] if self.items else None

    def misfit(self, value: object) -> tuple[str, object, object] | None:
        """Return the first part of `value` that a type checker would reject: its path, itself and its annotation."""
        if not (isinstance(value, tuple(self._instances)) or value in self._literals):
            return "", value, self._hint
        if type(value) in SCALARS or isinstance(value, Enum):
            return None
        if isinstance(value, tuple) and self._length not in {None, len(value)}:
            return "", value, self._hint
        for step, place, each, shape in self._contents(value):
            if shape is not None and (found := shape.misfit(each)) is not None:
                return step.format(place) + found[0], found[1], found[2]
        return None

    def _contents(self, value: object) -> Iterator[tuple[str, object, object, Shape | None]]:
        if isinstance(value, dict):
            for key, each in value.items():
                yield ".keys()", None, key, self._keys
                yield "[{!r:.40}]", key, each, self.values
        elif isinstance(value, list | tuple | deque):
            yield from (("[{}]", index, each, self.item(index)) for index, each in enumerate(value))
        else:
            yield from (
                (".{}", name, getattr(value, name), shape) for name, shape in shapes_of(value.__class__).items()
            )

    def reached(self) -> list[Shape]:
        """Return this shape and all within it, also those of the fields of dataclasses. Raises MachineError."""
        found = [self]
        for shape in found:  # the list grows
            within = [*shape.items, shape.values, *(each for cls in shape.classes for each in shapes_of(cls).values())]
            found.extend(each for each in dict.fromkeys(within) if each is not None and each not in found)
        return found


def require_equality(cls: type[Any]) -> None:
    """Refuse a dataclass whose instances equal only themselves."""
    if cls.__eq__ is vars(object)["__eq__"]:
        raise MachineError(f"{cls.__name__} is compared by identity, which JSON does not keep: remove eq=False")


def _shapes_of(cls: type) -> dict[str, Shape]:
    require_equality(cls)
    try:
        hints = get_type_hints(cls, include_extras=True)
    except Exception as error:  # an annotation is any expression
        raise MachineError(f"the annotations of {cls.__name__} cannot be read: {error}") from error
    names = [field.name for field in fields(cls)]
    json.encode(names)  # until then, msgspec skips a field whose name is not ASCII
    names += [name for name, hint in hints.items() if isinstance(hint, InitVar)]
    return {name: Shape(hints[name], f"{cls.__name__}.{name}", {}) for name in names}


shapes_of: Final[Callable[[type], dict[str, Shape]]] = cache(_shapes_of)
"""Returns the shape of each field of a dataclass. Raises MachineError."""


def union_members(hint: object, limits: tuple[Meta, ...]) -> Iterator[tuple[Any, tuple[Meta, ...]]]:
    """Yield the members of a union, each once and with the constraints of msgspec that it is annotated with."""
    origin, arguments = get_origin(hint), get_args(hint)
    if isinstance(hint, TypeAliasType | NewType):
        yield from union_members(hint.__supertype__ if isinstance(hint, NewType) else hint.__value__, limits)
    elif origin is Annotated or origin is Final:
        yield from union_members(arguments[0], (*limits, *(each for each in arguments if isinstance(each, Meta))))
    elif origin is Union:
        members = [member for each in arguments for member in union_members(each, limits)]
        yield from (each for index, each in enumerate(members) if each not in members[:index])
    else:
        yield NoneType if hint is None else hint, limits


def _objection(hint: object) -> str:
    if (origin := get_origin(hint) or hint) is set or origin is frozenset:
        return "is a set, whose order differs between processes: use a list or a dict"
    if isinstance(hint, ForwardRef | str):
        return f"has {hint!r} in an alias: write the alias as `type Name = ...`, without quotes"
    name = hint.__name__ if isinstance(hint, type) else hint
    return f"has the type {name}, which a machine cannot store: use {_ALLOWED}"
