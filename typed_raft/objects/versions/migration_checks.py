"""The check that the migrations of a class lead to its declared fields and methods."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final, NamedTuple

from typed_raft.objects.values import shapes
from typed_raft.objects.values.graphs import Shape, is_mark, is_position
from typed_raft.objects.values.json_types import EACH, KEY
from typed_raft.objects.versions.changes import Change, renamed_path
from typed_raft.objects.versions.migrations import Convert, Migration, Remove, Rename, ToMap, final_name, steps_of

_NO_DEFAULT: Final = "has a former_default, which only a field of a record can have"


class Target(NamedTuple):
    """A declared field, with the classes of the records in its values."""

    shape: Shape
    is_map: bool
    records: Sequence[type]
    changes: Sequence[Change]
    """Its migrations, as `following.followed` spells them."""


def check_migrations(
    owner: str, migrations: Sequence[Migration], fields: Mapping[str, Target], methods: Collection[str]
) -> None:
    """Raise TypeError unless the migrations lead to the declared fields and methods."""
    steps = steps_of(migrations)
    for index, migration in enumerate(migrations):
        for converters in migration._affects.values() if isinstance(migration, Convert) else ():
            _ = [each._codecs for each in converters.values()]  # checks their annotations
        if isinstance(migration, Convert) and migration._has_default:
            _check_default(migration)
        is_removal = isinstance(migration, Remove) and not migration._inside
        if is_removal or (name := final_name(migration._field, steps[index:])) is None:
            continue
        if name not in fields and name in methods:
            if isinstance(migration, Rename) and not migration._inside:
                continue
            raise TypeError(f"The migration {migration} leads to {owner}.{name}, a method: only its name can change.")
        if name not in fields:
            raise TypeError(f"The migration {migration} leads to the field {name!r}, which {owner} does not declare.")
        if isinstance(migration, ToMap) and not fields[name].is_map:
            raise TypeError(f"The migration {migration} needs {owner}.{name} to be a Map.")
    _check_changes(owner, migrations, fields)


def _check_default(migration: Convert) -> None:
    last = migration._segments[-1] if migration._segments else EACH
    if last[0] in "*$<" or last.isdigit():
        raise TypeError(f"The migration {migration} {_NO_DEFAULT}.")
    _ = migration._encoded_default  # checks its type


def _check_changes(owner: str, migrations: Sequence[Migration], fields: Mapping[str, Target]) -> None:
    steps = steps_of(migrations)
    for name, (shape, is_map, records, changes) in fields.items():
        to_map = [
            n for n, each in enumerate(steps, 1) if each.kind == "ToMap" and final_name(each.path, steps[n:]) == name
        ]
        for index, change in enumerate(changes):
            later = [each for each in changes[index + 1 :] if each.number > change.number]
            problem = _problem_of(change, later, name, shape, records)
            if is_map and change.number > max(to_map, default=0) and change.migration._inside[:2] != f".{EACH}":
                problem = f"must name the values of the Map, as in '{change.migration._field}.{EACH}'"
                if change.migration._segments == [KEY]:
                    problem = "cannot change the keys of a Map: copy its entries to a new field with a command"
            if problem:
                raise TypeError(f"The migration {change.migration} of {owner} {problem}.")


def _problem_of(change: Change, later: Sequence[Change], field: str, current: Shape, records: Sequence[type]) -> str:
    """Follow the result of a change through the later ones, and describe how it misses the declared type."""
    migration = change.migration
    if isinstance(migration, Convert):
        path, outermost = migration._inside, migration._codecs[1].traits.records[:1]
        if set(outermost) & set(records) and any(each.migration._inside.startswith(f"{path}.") for each in later):
            name = outermost[0].__name__
            return f"returns {name}, which later migrations change: let it return a copy of that class as it was"
    else:
        path = renamed_path(migration) if isinstance(migration, Rename) else migration._inside.rpartition(".")[0]
    for each in later:
        if shapes.is_within(path, each.migration._inside):
            if not isinstance(each.migration, Rename):
                return ""
            path = renamed_path(each.migration) + path.removeprefix(each.migration._inside)
    if path not in current:
        leaves = (each for each in current if not any(other.startswith(f"{each}.") for other in current))
        is_opaque = any("any" in current[each] and shapes.is_within(path, each) for each in leaves)
        return "" if is_opaque else f"leads to {field}{path}, which is not declared: {_remedy(field, path, current)}"
    if isinstance(migration, Convert) and migration._has_default and "dict" in current[path.rpartition(".")[0]]:
        return _NO_DEFAULT
    if problem := _unreachable(migration, path, current):
        return f"{problem}. If objects have had this migration, keep it, and append such a Convert"
    return _result_problem(migration, later, field, current) if isinstance(migration, Convert) else ""


def _remedy(field: str, path: str, current: Shape) -> str:
    """Advise on the first segment of a path that is not declared. Only a field that no class has may be removed."""
    holder, _, name = path.rpartition(".")
    if holder not in current:
        return _remedy(field, holder, current)
    convert = f"append a Convert of {field + holder!r}"
    if name.startswith("<"):
        return f"if that class has a new name, {convert}. If it is gone, append Remove({field + path!r})"
    if name in {EACH, KEY} or not {"record", "variant"} & {*current[holder]}:
        return f"if its type has changed since, {convert}"
    if any(each.endswith(f".{name}") and shapes.is_within(each, holder) for each in current):
        return f"if that has changed since, append a Rename of it, or if its record has moved, {convert}"
    return "if that has changed since, append a Rename or a Remove of it"


def _unreachable(migration: Migration, path: str, current: Shape) -> str:
    """Describe why a migration would find nothing in stored values. For a `Remove`, `path` is that of the record."""
    holder = path if isinstance(migration, Remove) else path.rpartition(".")[0]
    if migration._inside and any("namedtuple" in current[each] for each in current if shapes.is_within(holder, each)):
        return "cannot reach into a record that is stored as an array: convert the whole record"
    if _is_of_member(migration, holder, current):
        return ""  # a stored value that still needs the member cannot be read, so nothing is hidden
    if is_position(current, path) or is_mark(path):
        return "names no stored value: to change the members of an Enum, use a Convert of the whole Enum"
    names = migration._segments[-1:] + [migration._step.new_name] * isinstance(migration, Rename)
    if not isinstance(migration, Convert) and any(each in {EACH, KEY} or each.startswith("<") for each in names):
        return "cannot rename or remove keys, values or a class of a union: use a Convert of the value around them"
    holders = {"record", "variant", "any"}
    if isinstance(migration, Remove):
        holders.add("dict")  # it deletes a key
    if not isinstance(migration, Convert) and not holders & {*current[holder]}:
        return f"names no field of a record: write '{EACH}' for each value, or use a Convert of the whole collection"
    return ""


def _is_of_member(migration: Migration, holder: str, current: Shape) -> bool:
    """Return True for a migration that only states that an Enum or a union has lost or renamed a member."""
    if isinstance(migration, Convert):
        return False
    is_class = isinstance(migration, Remove) and migration._segments[-1].startswith("<")
    return is_class or any(kind.endswith("enum") for kind in current[holder])


def _result_problem(migration: Convert, later: Sequence[Change], field: str, current: Shape) -> str:
    shape = shapes.shape_of(migration._codecs[1].type, migration._inside)
    for listed in later:
        for each in _in_result(listed, shape, migration._inside):
            shape = each.reshape(shape) if each.migration._inside in shape else _moved(shape, each.migration)
    found = shapes.conflict(shape, current, field, of_keys=True).partition(": add")[0]
    remedy = shapes.conflict(shape, current, field).partition(": add")[2]
    remedy = remedy and f". If that has changed since, add{remedy}"
    return found and f"does not return the declared type: {found.replace('was stored', 'is returned')}{remedy}"


def _in_result(change: Change, shape: Shape, start: str) -> list[Change]:
    """Spell a later change for the result of a `Convert` at `start`, whose records may have joined or left a union."""
    path = ""
    for segment in change.migration._segments:
        is_single = shapes.is_within(path, start) and "record" in shape.get(path, ()) and segment.startswith("<")
        if not (is_single and segment not in change.migration._written.split(".")):
            path += f".{segment}"
    return change._replace(migration=change.migration._respelled(path)).in_unions(shape)


def _moved(shape: Shape, migration: Migration) -> Shape:
    """Return a partial shape after the renaming of a field that contains it."""
    if not isinstance(migration, Rename):
        return shape
    return shapes.without(shape, migration._inside) | shapes.part_of(shape, migration._inside, renamed_path(migration))
