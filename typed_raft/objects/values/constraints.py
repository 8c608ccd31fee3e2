"""The constraints and validators that pydantic finds in an annotation, applied to a value by pydantic itself.

A model validates its own fields when it is built. This module covers the annotations outside of models, such as a
parameter `PositiveInt`, or `Annotated[int, Field(ge=0)]` in a dataclass.

Constraints and validators apply wherever an annotation has them: `PositiveInt`, `Annotated[int, Field(ge=0)]`,
`AfterValidator`, `annotated_types` (which needs pydantic) and `msgspec.Meta`. pydantic's `ValidationError` is then also
a `TypeError`. Values are not parsed, so `"5"` is no `int`.

Arguments are validated at each call, or when their timer is set. Changed fields and results are validated when the
outermost call ends; outside a model, no validator may change them. Defaults and unchanged values are not validated, so
a stored value that has become invalid can still be read, corrected and deleted.

In a `deque` or `defaultdict`, a record cannot be read if a validator changes it, nor, unless it is a model, once it
violates a constraint.
"""

import copy
import typing
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime, time
from functools import partial
from importlib import import_module
from typing import Annotated, Any, Final

import msgspec

from typed_raft.objects.values import records
from typed_raft.objects.values.annotations import DICTS, resolve, unwrap
from typed_raft.objects.values.json_types import COLLECTIONS
from typed_raft.objects.values.pydantic_json import time_class
from typed_raft.objects.values.signatures import signature_of
from typed_raft.objects.values.violations import CHANGED, Violation, validation_error, violations_of

_NO_CONSTRAINTS: Final = frozenset(
    {"Unit", "DocInfo", "Discriminator", "Tag", "PlainSerializer", "WrapSerializer", "SerializeAsAny", "SkipValidation"}
    | {"InstanceOf", "Json", "EncodedBytes", "EncodedStr"}
)
"""The names of the metadata classes of pydantic and annotated-types that do not restrict a value of the right type."""


class Constraints:
    """The constraints of one annotation, at every depth. It is false if there are none.

    Those of `msgspec.Meta` count only `with_meta`, because decoding enforces them.
    """

    def __init__(self, annotation: object, *, with_meta: bool = False) -> None:
        self._root: Final = _Node(annotation, [], is_in_model=False, with_meta=with_meta)
        nodes = list(self._root.walk(set()))
        for node in nodes:
            node.is_needed = any(each.validators for each in node.walk(set()))

    def __bool__(self) -> bool:
        return self._root.is_needed

    def apply(self, value: object, found: list[Violation]) -> object:
        """Return the value that the validators make of `value`, which is not changed, and add its violations."""
        return self._root.apply(value, found)


class ConstrainedParameters:
    """The constraints of a method's parameters, for arguments that are not decoded. It is false if there are none."""

    def __init__(self, function: Callable[..., object], hints: Mapping[str, object]) -> None:
        self._label: Final = function.__qualname__
        self._names: Final = list(signature_of(function).parameters)[1:]
        self._constraints: Final = {
            name: found for name in self._names if (found := Constraints(resolve(hints[name]), with_meta=True))
        }

    def __bool__(self) -> bool:
        return bool(self._constraints)

    def apply(self, arguments: tuple[Any, ...], keywords: dict[str, Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Return the validated arguments. Raises TypeError, which for a constraint of pydantic is its own error too."""
        positional = (*map(self._validated, self._names, arguments), *arguments[len(self._names) :])
        return positional, {name: self._validated(name, value) for name, value in keywords.items()}

    def _validated(self, name: str, value: object) -> object:
        if name not in self._constraints:
            return value
        label, found = f"Argument {name!r} of {self._label}", list[Violation]()
        try:
            value = self._constraints[name].apply(value, found)
        except msgspec.ValidationError as error:
            raise TypeError(f"{label} does not match its annotation: {error}") from None
        if violations := [each for each in found if each.type != CHANGED]:
            raise validation_error(label, violations)
        return value


class _Node:
    """A type with its own validators. `parts` has the types of its elements, fields or members."""

    def __init__(self, annotation: object, seen: list[_Node], *, is_in_model: bool, with_meta: bool) -> None:
        """`seen` has the nodes of the records so far. It is a list because an annotation need not be hashable."""
        bare, metadata = unwrap(annotation)
        origin, arguments = typing.get_origin(bare) or bare, typing.get_args(bare)
        self.is_needed = False
        self.validators: Final = [] if is_in_model else _validators(bare, metadata, with_meta=with_meta)
        self._bare: Final[object] = bare
        self._is_union: Final = origin is typing.Union
        self._class: Final[Any] = time_class(bare) or COLLECTIONS.get(origin, origin)
        self.parts: dict[object, _Node] = {}
        make = partial(_Node, seen=seen, with_meta=with_meta)
        if self._is_union or origin in COLLECTIONS:
            self.parts = {at: make(each, is_in_model=is_in_model) for at, each in enumerate(arguments) if each != ...}
        elif same := next((each for each in seen if each._bare == bare), None):
            self.parts = same.parts
        elif (members := records.members_of(bare)) is not None:
            seen.append(self)
            is_model = records.is_pydantic(origin)
            self.parts.update((each.name, make(each.annotation, is_in_model=is_model)) for each in members)

    def walk(self, seen: set[_Node]) -> Iterator[_Node]:
        if self not in seen:
            seen.add(self)
            yield self
            for part in self.parts.values():
                yield from part.walk(seen)

    def apply(self, value: object, found: list[Violation]) -> object:
        if not self.is_needed:
            return value
        if self.parts:
            value = self._apply_member(value, found) if self._is_union else self._apply_parts(value, found)
        for validate in self.validators:
            try:
                result = validate(value)
            except msgspec.ValidationError:
                raise
            except ValueError as error:
                found += violations_of(error)
                return value
            if result is not value and result != value:
                found.append(Violation(CHANGED, (), f"A validator would change the value to {result!r:.100}", value))
                value = result
        return value

    def _takes(self, value: object) -> bool:
        if self._is_union:
            return any(each._takes(value) for each in self.parts.values())
        if self._class is typing.Literal:
            return value in typing.get_args(self._bare)
        if self._class is Any or not isinstance(self._class, type):
            return True
        return isinstance(value, dict if records.is_typed_dict(self._class) else self._class)

    def _apply_member(self, value: object, found: list[Violation]) -> object:
        """Apply the first member of a union that accepts a value, among those of its class."""
        members = [each for each in self.parts.values() if each._takes(value)]
        refusals: list[Violation] = []
        for member in [each for each in members if each._class in {type(value), typing.Literal}] or members:
            result = member.apply(value, own := list[Violation]())
            if all(each.type == CHANGED for each in own):
                found += own
                return result
            refusals += own
        found += refusals
        return value

    def _apply_parts(self, value: Any, found: list[Violation]) -> object:  # noqa: ANN401  # a collection or a record
        def applied(name: object, node: _Node, part: object) -> object:
            count = len(found)
            result = node.apply(part, found)
            if len(found) > count:
                place = name if isinstance(name, int | str) else repr(name)
                found[count:] = [each._replace(loc=(place, *each.loc)) for each in found[count:]]
            return result

        parts, count = self.parts, len(found)
        result: Callable[[], object]
        if self._class in {*DICTS, Counter} and isinstance(value, DICTS):
            values = parts.get(1)  # a Counter has none
            entries = {applied(k, parts[0], k): applied(k, values, it) if values else it for k, it in value.items()}
            result = partial(self._class, entries)
        elif self._class in {list, tuple, set, frozenset} and isinstance(value, list | tuple | set | frozenset):
            result = partial(self._class, [applied(at, parts.get(at, parts[0]), each) for at, each in enumerate(value)])
        elif self._takes(value):
            fields = {
                name: applied(name, parts[name], it) if parts[name].is_needed else it
                for name, it in _fields(value, parts)
            }
            result = partial(_replaced, value, fields)
        return result() if any(each.type == CHANGED for each in found[count:]) else value


def _fields(record: object, names: Iterable[Any]) -> Iterator[tuple[str, object]]:
    for name in names:
        part = record.get(name, msgspec.UNSET) if isinstance(record, dict) else getattr(record, name, msgspec.UNSET)
        if part is not msgspec.UNSET:
            yield name, part


def _replaced(record: Any, fields: dict[str, object]) -> object:  # noqa: ANN401  # any record
    if isinstance(record, dict | tuple):
        return record | fields if isinstance(record, dict) else type(record)(**fields)
    if isinstance(record, msgspec.Struct):
        return msgspec.structs.replace(record, **fields)
    made = copy.copy(record)
    for name, value in fields.items():
        object.__setattr__(made, name, value)
    return made


def _validators(bare: object, metadata: Iterable[Any], *, with_meta: bool) -> list[Callable[[object], object]]:
    """Return the functions that apply the metadata of a type, but not that of its parts."""
    given = [each for item in metadata for each in (item.metadata if records.is_field_info(item) else [item])]
    validators: list[Callable[[object], object]] = []
    if with_meta and (metas := [each for each in given if isinstance(each, msgspec.Meta)]):
        validators.append(partial(msgspec.convert, type=Annotated[_erased(bare), *metas]))
    erased = _erased(bare) if given else bare
    if typing.get_origin(erased) or erased is Any:  # pydantic has no strict mode for these
        given = [each for each in given if type(each).__name__ != "Strict"]
    if (constraints := [each for each in given if _is_constraint(each)]) or time_class(bare):
        try:
            pydantic = import_module("pydantic")
        except ImportError:
            raise TypeError(f"its constraint {constraints[0]!r} needs pydantic: install that") from None
        constraints = [
            pydantic.AfterValidator(partial(_check_zone, each.tz)) if type(each).__name__ == "Timezone" else each
            for each in constraints
        ]
        annotation = Annotated[erased, *constraints] if constraints else bare
        try:
            adapter = pydantic.TypeAdapter(annotation, config={"arbitrary_types_allowed": True})
        except Exception as error:  # noqa: BLE001  # pydantic's errors have no common class
            raise TypeError(f"pydantic cannot apply its constraints: {error}") from None
        validators.append(adapter.validator.validate_python)
    return validators


def _is_constraint(item: object) -> bool:
    if isinstance(item, type) or type(item).__name__ in _NO_CONSTRAINTS:
        return False
    return (
        hasattr(item, "__get_pydantic_core_schema__")
        or getattr(item, "__is_annotated_types_grouped_metadata__", False) is True
        or any(each.__module__ == "annotated_types" for each in type(item).__mro__)
    )


def _erased(annotation: object) -> Any:  # noqa: ANN401  # any annotation
    """Return a type without its parts. A record becomes `Any`, since pydantic does not know every kind of record."""
    bare = unwrap(annotation)[0]
    origin = typing.get_origin(bare) or bare
    if origin is typing.Union:
        return typing.Union[*(_erased(each) for each in typing.get_args(bare) if each is not msgspec.UnsetType)]
    return COLLECTIONS.get(origin) or (bare if records.members_of(bare) is None else Any)


def _check_zone(zone: object, value: datetime | time | None) -> object:
    """Enforce `annotated_types.Timezone`, which pydantic ignores. `...` stands for any zone."""
    if value is not None and not (
        value.tzinfo is not None if zone is ... else zone in {value.tzinfo, str(value.tzinfo)}
    ):
        raise ValueError(f"the time zone must be {'given' if zone is ... else zone}")
    return value
