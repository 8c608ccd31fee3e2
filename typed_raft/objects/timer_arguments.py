"""The migration of a timer's arguments: a record in them is converted like the stored records of its class."""

from collections.abc import Iterator
from typing import Final

import msgspec

from kvstore.objects import Write
from typed_raft.objects import shapes
from typed_raft.objects.call_version import CallVersion
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.json_types import JsonType
from typed_raft.objects.migrations import Change, changes_within
from typed_raft.objects.schema import Schema
from typed_raft.objects.shapes import Shape
from typed_raft.objects.state import State
from typed_raft.objects.units import UnitCheck


def convert(
    schema: Schema, root: JsonType, encoded: msgspec.Raw, shape: Shape, since: int
) -> tuple[msgspec.Raw, Shape] | None:
    """Return an argument and its shape after the migrations above number `since`; None if they do not fit it.

    `root` is the parameter's present type. An empty `shape` says that the timer may have had those migrations already.
    """
    value, is_known, current = msgspec.json.decode(encoded), bool(shape), shapes.shape_of(root)
    if (changes := _changes_for(schema, root, since)) is None:
        return None
    for change in changes:
        is_due = is_known or change.is_certainly_due(value, current)
        if not is_due or change.mismatch(shape) or change.misses_untagged(shape):
            return None
        value = change.for_shape(shape or current).apply(value)
        shape = change.reshape(shape)
    return msgspec.Raw(msgspec.json.encode(value)), shape


class UnversionedTimer:
    """The checks of a timer that release 0.4.0 has set, as `OtherCaller` has them for the others."""

    def __init__(self, state: State, name: str) -> None:
        self._state: Final = state
        self._name: Final = name
        self._units: UnitCheck | None = None

    def _refusal(self, number: int, parameter: str) -> ObjectError:
        schema = self._state.schema
        return ObjectError(
            f"A timer of {schema.label}.{self._name} is from release 0.4.0, so it is unknown whether its argument "
            f"{parameter!r} has had {schema.steps[number - 1]}: cancel the timer, and set it again."
        )

    def decode_arguments(self, encoded: bytes, *, is_timer: bool) -> dict[str, object]:
        """Convert and decode the arguments. Raises ObjectError."""
        state, schema = self._state, self._state.schema
        method, ours = schema.methods[self._name], schema.stated(self._name).version
        given = method.split_arguments(encoded)
        for name, part in ours.parameters.items():
            if name in given and part.migration and part.migration > (since := state.plan.migrations_of_040):
                if (found := convert(schema, method.parameters[name].type, given[name], {}, since)) is None:
                    raise self._refusal(part.migration, name)
                given[name] = found[0]
        arguments = method.decode_arguments(msgspec.json.encode(given), is_timer=is_timer)
        if ours.units:
            self._units = UnitCheck(state, self._name, CallVersion(state.plan.migrations_of_040), given)
        return arguments

    def check_result(self, encoded: bytes, _writes: tuple[Write, ...]) -> None:
        """Raise ObjectError if the command may have misread the unit of an argument."""
        if self._units is not None and (found := self._units.find(encoded)):
            raise self._refusal(*found)


def _changes_for(schema: Schema, root: JsonType, since: int) -> list[Change] | None:
    """Return the changes to the records in a type; None unless all stored records of each class get the same ones."""
    found, done = list[Change](), list[str]()
    for path, each in shapes.types_in(root):
        if each.kind in {"record", "namedtuple"} and not any(shapes.is_within(path, outer) for outer in done):
            places = list(_changes_by_place(schema, each.cls, path, since))
            effects = [[(c.migration._step, vars(c.migration).get("_function")) for c in at or ()] for at in places]
            if None in places or any(other != effects[0] for other in effects):
                return None
            if places:
                found += places[0] or ()
                done.append(path)
    return found


def _changes_by_place(schema: Schema, cls: type, path: str, since: int) -> Iterator[list[Change] | None]:
    """Yield the changes at each place in the fields that holds a record class, moved to `path`."""
    for field in schema.fields.values():
        places = [at for at, each in field.types if each.cls is cls]
        for at in places:
            if not any(at.startswith(f"{outer}.") for outer in places):
                yield changes_within([each for each in field.changes if each.number > since], at, path)
