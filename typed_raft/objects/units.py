"""The check of a call across a `Convert` that only one side has, and that may change a unit, as from euros to cents.

The method's types do not show such a change, and what it computes from a value is unknown. So a call that uses the
converted field is refused if it takes, returns or raises any value of the converted kind. A timer cannot be
sent again by a newer caller, so it may have such arguments if they are only keys.
"""

from collections.abc import Iterator, Mapping
from typing import Final

import msgspec

from typed_raft.objects import shapes
from typed_raft.objects.call_version import CallVersion, Unit
from typed_raft.objects.json_types import JsonType
from typed_raft.objects.key_parameters import key_parameters
from typed_raft.objects.state import State


class UnitCheck:
    """The check of one call of the method `name`, whose caller or timer has the version `theirs`."""

    def __init__(self, state: State, name: str, theirs: CallVersion, arguments: Mapping[str, msgspec.Raw]) -> None:
        self._state: Final = state
        self._method: Final = state.schema.methods[name]
        self._arguments: Final = arguments
        self._ours: Final = (ours := state.schema.stated(name).version)
        self._inherited: Final = {each.number for each in theirs.unsure_units}
        shared, units = min(ours.migrations, theirs.migrations), (*ours.units, *theirs.units, *theirs.unsure_units)
        self._units: Final = [each for each in units if each.number > shared or each.number in self._inherited]
        unsure = {each.number: each for each in reversed(self._units) if any(self._suspect_arguments(each))}
        state.unsure_units = list(unsure.values())

    def find(self, result: bytes | BaseException) -> tuple[int, str] | None:
        """Return the number of a migration, and the argument or result of the finished call that it may change."""
        is_timer = self._state.call.attempt > 0
        for unit in filter(self._is_used, self._units):
            for name in self._suspect_arguments(unit):
                if not (is_timer and name in self._keys(unit)):
                    return unit.number, name
            if isinstance(result, BaseException):
                values = *result.args, *(each for key, each in vars(result).items() if key != "__notes__")
                if not is_timer and any("str" in unit.kinds or not isinstance(each, str) for each in values):
                    return unit.number, f"the {type(result).__name__} that it raised"
            elif not is_timer and _may_hold(unit, result, self._method.result.type, {}):
                return unit.number, "the result"
        return None

    def _is_used(self, unit: Unit) -> bool:
        return not {*self._state.used_fields()}.isdisjoint(unit.fields)

    def _suspect_arguments(self, unit: Unit) -> Iterator[str]:
        """Yield the arguments that may be in a unit. A migrated record has been converted, or else refused."""
        records = {} if unit.number in self._inherited else self._ours.records
        for name, encoded in self._arguments.items():
            if _may_hold(unit, encoded, self._method.parameters[name].type, records):
                yield name

    def _keys(self, unit: Unit) -> frozenset[str]:
        """Return the parameters that are only keys, of Maps whose keys the unit's `Convert` has not changed."""
        maps = frozenset(
            name
            for name, field in self._state.schema.fields.items()
            if field.keys is not None
            and not any(each.is_of_whole_field and each.number == unit.number for each in field.changes)
        )
        return key_parameters(self._method.function, maps)


def _may_hold(unit: Unit, encoded: bytes | msgspec.Raw, root: JsonType, migrated: Mapping[str, int]) -> bool:
    """Return True if JSON has a value of the unit's kind, outside of the records that are `migrated` up to the unit."""
    shape = shapes.shape_of(root)
    done = [path for path, each in shapes.types_in(root) if migrated.get(each.cls.__name__, 0) >= unit.number]
    return any(
        part is not None
        and not (isinstance(part, list | dict) and any(each.startswith(f"{path}.") for each in shape))
        and not any(shapes.is_within(path, each) for each in done)
        and shapes.common_scalars(shape[path], unit.kinds)
        for path, part in shapes.parts_in(msgspec.json.decode(encoded), shape)
    )
