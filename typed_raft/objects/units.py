"""The check of a call across a `Convert` that keeps the type, as from euros to cents.

The method's types do not show such a change, so the check looks at what the call has done with the converted values.
"""

import inspect
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from types import CodeType
from typing import Final, TypeAlias

import msgspec

from kvstore.objects import PLAIN_FIELDS, Write
from typed_raft.objects import shapes
from typed_raft.objects.call_version import Unit
from typed_raft.objects.json_types import EACH, KEY
from typed_raft.objects.schema import Field
from typed_raft.objects.schema_record import split_stamp
from typed_raft.objects.shapes import Shape
from typed_raft.objects.state import State
from typed_raft.objects.unknown import Json

_NUMBERS: Final = frozenset({"int", "float", "decimal"})

_Value: TypeAlias = Decimal | str


class UnitUse:
    """The values of a `Unit` that one call has read and written."""

    def __init__(self, unit: Unit, owner: type, name: str, state: State, writes: Sequence[Write]) -> None:
        self._unit, self._owner, self._name, self._state = unit, owner, name, state
        self._seen: Final[set[_Value]] = set()
        self._written: Final[set[_Value]] = set()
        """The new values, and their differences from those that they replace."""
        texts = {write.field: write.entries for write in writes}
        for hash_, entries in state.entries.items():
            for key, entry in entries.items():
                if (field := entry.placement.field).name in unit.fields:
                    text = texts.get(hash_, {}).get(key)
                    before = self._stored(field, entry.loaded and entry.loaded.known)
                    self._note(before, self._stored(field, split_stamp(text.encode("latin-1"))[1] if text else None))

    def _stored(self, field: Field, encoded: bytes | None) -> Counter[_Value]:
        prefix, names = "" if field.keys is None else f".{EACH}", {*self._unit.names}
        parts = self._values(msgspec.json.decode(encoded), field.shape, prefix) if encoded else ()
        return Counter(value for path, value in parts if not names or names & {*path.split(".")})

    def _note(self, before: Counter[_Value], after: Counter[_Value]) -> None:
        self._seen.update(before, after)
        self._written.update(added := after - before)
        for new, old in zip(added, before - after, strict=False):
            if isinstance(new, Decimal) and isinstance(old, Decimal):
                self._written.add(abs(new - old))

    def _values(self, value: Json, shape: Shape, prefix: str = "") -> Iterator[tuple[str, _Value]]:
        """Yield the parts of JSON that have the unit's type, with their paths."""
        for path, part in shapes.parts_in(value, shape, prefix):
            kinds = {*shape[path]} & {*self._unit.kinds}
            if kinds and type(part) in {int, float, str} and not path.endswith(KEY):
                with suppress(InvalidOperation):
                    found = Decimal(str(part)) if kinds & _NUMBERS else str(part)
                    if not isinstance(found, Decimal) or found.is_finite():
                        yield path, found

    def suspect_argument(self, given: Mapping[str, Json], shapes_by_name: Mapping[str, Shape]) -> str:
        """Return the name of an argument that seems to be in the unit, or ''. A key of a Map is not."""
        texts = {name: str(value).encode().decode("latin-1") for name, value in given.items()}
        maps = (entries for hash_, entries in self._state.entries.items() if hash_ != PLAIN_FIELDS)
        keys = {key for entries in maps if entries.keys() <= {*texts.values()} for key in entries}
        for name, value in given.items():
            if texts[name] in keys:
                keys.remove(texts[name])
            elif self._is_suspect(value, shapes_by_name[name], self._written):
                return name
        return ""

    def is_suspect_result(self, value: Json, shape: Shape) -> bool:
        """Return True if the result seems to be in the unit."""
        return self._is_suspect(value, shape, self._seen)

    def _is_suspect(self, value: Json, shape: Shape, stored: Collection[_Value]) -> bool:
        found = {each for _, each in self._values(value, shape) if each}  # zero is the same in every unit
        if any(each in stored or (isinstance(each, Decimal) and -each in stored) for each in found):
            return True
        # A number may also be computed from the values, or compared with them. That guess would block a timer for good.
        is_bare = not any({"record", "namedtuple"} & {*kinds} for kinds in shape.values())
        has_number = any(isinstance(each, Decimal) for each in found)
        return bool(is_bare and has_number and self._seen and not self._state.call.attempt and self._is_named())

    def _is_named(self) -> bool:
        """Return True if the method's code names the unit's attribute, or the values have none."""
        schema = self._state.schema
        classes = [self._owner, *(cls for field in schema.fields.values() for cls in field.values.records)]
        names = self._unit.names
        return not names or not _names_in(schema.methods[self._name].function, classes).isdisjoint(names)


def _names_in(method: Callable[..., object], classes: Sequence[type]) -> set[object]:
    """Return the names and constants in a function, and in the functions and methods that it names in turn."""
    found, seen, pending = set[object](), set[CodeType](), list[object]([method])
    while pending:
        member = pending.pop()
        function = inspect.unwrap(getattr(member, "fget", None) or getattr(member, "func", None) or member)  # type: ignore[arg-type]  # any attribute
        if inspect.isfunction(function) and function.__code__ not in seen:
            seen.add(function.__code__)
            found |= (names := set(_constants(function.__code__)))
            pending += [each for name in names if inspect.isfunction(each := function.__globals__.get(name))]
            pending += [inspect.getattr_static(cls, name, None) for name in names for cls in classes]
    return found


def _constants(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, CodeType | tuple):
        for each in (*value.co_names, *value.co_consts) if isinstance(value, CodeType) else value:
            yield from _constants(each)
