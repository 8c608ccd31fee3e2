"""The check of a call across a `Convert` that only one side has, and that may change a unit, as from euros to cents.

The `Convert` declares the methods that it affects. Without a declaration, it affects each call whose arguments, result
or exception have a kind of value that its function both takes and returns, at any depth. The same holds for the
result or exception of a call whose arguments `affects` converts.
"""

from collections.abc import Collection

from typed_raft.objects.values import shapes
from typed_raft.objects.values.json_types import JsonType
from typed_raft.objects.versions.call_version import CallVersion, Unit
from typed_raft.objects.versions.changes import Change
from typed_raft.objects.versions.migrations import RESULT
from typed_raft.objects.versions.schema import Schema


class UnitCheck:
    """The check of one call of the method `name`, whose caller or timer has the version `theirs`."""

    def __init__(self, schema: Schema, name: str, theirs: CallVersion) -> None:
        self._schema, self._name, count = schema, name, len(schema.steps)
        self._unsure = {each.number for each in theirs.unsure_units}
        ours = schema.stated(name).version.units
        self._units = [each for each in ours if each.number > theirs.migrations or each.number in self._unsure]
        if name in schema.affects:
            self._units += [each for each in (*theirs.units, *theirs.unsure_units) if each.number > count]
        declared = schema.affects.get(name, {}).items()
        self._converters = {n: each for n, each in declared if each and n > theirs.migrations and n not in self._unsure}

    def changes(self, name: str) -> list[Change]:
        """Return the declared conversions of an argument or of the `RESULT`, in the order in which they apply."""
        found = [Change(number, each[name]) for number, each in self._converters.items() if name in each]
        return found[::-1] if name == RESULT else found

    def find(self, arguments: Collection[str], *, is_timer: bool) -> tuple[Unit, str] | None:
        """Return a migration that affects the call and does not convert it, with the part that it affects."""
        method = self._schema.methods[self._name]
        for unit in self._units:
            converters = self._converters.get(unit.number, {})
            if unit.is_declared and not converters:
                return unit, "the call"
            for name, codec in () if converters else method.parameters.items():
                if name in arguments and self._may_hold(unit, codec.type):
                    return unit, name
            if not (is_timer or RESULT in converters) and self._may_hold(unit, method.result.type):
                return unit, "the result"
        return None

    def find_in(self, error: BaseException) -> tuple[Unit, str] | None:
        """Return a migration that may have changed a value in an exception, as `find` does."""
        values = *error.args, *(each for key, each in vars(error).items() if key != "__notes__")
        for unit in self._units:
            if any("str" in unit.kinds or not isinstance(each, str) for each in values):
                return unit, f"the {type(error).__name__} that it raised"
        return None

    def _may_hold(self, unit: Unit, root: JsonType) -> bool:
        """Return True if a type has the unit's kind outside of the converted records, which have their own check."""
        types, migrated = list(shapes.types_in(root)), () if unit.number in self._unsure else self._schema.migrated
        done = [path for path, each in types if (each.cls, unit.number) in migrated]
        kinds = (each.kind for path, each in types if not any(shapes.is_within(path, outer) for outer in done))
        return bool(shapes.common_scalars(kinds, unit.kinds))
