"""The way in which a migration follows its record's class into a union of records, and out of one.

A path keeps the spelling that it was written with: `entries.*.fee` while a `Charge` is alone, and
`entries.*.<Charge>.fee` while it is in a union. A path that passes a union without naming a class stands for each
class that has the field.
"""

from collections.abc import Iterator, Mapping, Sequence

from typed_raft.objects.values import shapes
from typed_raft.objects.values.graphs import Graph, Shape
from typed_raft.objects.values.json_types import JsonType, Record
from typed_raft.objects.versions.changes import Change, final_paths, renamed_path
from typed_raft.objects.versions.migrations import Convert, Migration, Remove, Rename

_HIDDEN = ["hidden"]
"""The kinds at a path whose former contents the declared type does not show, because of a `Convert` or a `Remove`."""


def followed(changes: Sequence[Change], types: Sequence[tuple[str, JsonType]]) -> list[Change]:
    """Return the changes with the paths that they would have if their records had always been declared as `types`."""
    shape, found = shapes.shape_from(types), list[Change]()
    names = {at: each.name_in_union for at, each in types if isinstance(each, Record)}
    is_recursive = bool(changes and Graph(shape).homes)
    for change in reversed(changes):  # each step takes `shape` and `names` back to the time before the change
        migration = change.migration
        holder, _, last = migration._inside.rpartition(".")
        if isinstance(migration, Rename):
            results = _spellings(renamed_path(migration).split(".")[1:], shape, names)
            paths = [f"{each.rpartition('.')[0]}.{last}" for each in results]
        elif isinstance(migration, Remove):
            holders = list(_spellings(holder.split(".")[1:], shape, names))
            if not (is_recursive or last.startswith("<")):
                holders = [each for at in holders for each in sorted(Graph(shape).classes(at)) or [at]]
            paths = [f"{each}.{last}" for each in holders]
        else:
            paths = list(_spellings(migration._segments, shape, names))
            if len(paths) > 1:  # a class that has joined since may have a field of that name, with another type
                paths = [each for each in paths if _has_result(migration, each, shape)] or paths
        for path in reversed(paths or [migration._inside]):
            found.append(change._replace(migration=migration._respelled(path)))
            if isinstance(migration, Rename):
                new = renamed_path(migration, path)
                shape = shapes.without(shape, new) | shapes.part_of(shape, new, path)
                names |= {path + at.removeprefix(new): it for at, it in names.items() if shapes.is_within(at, new)}
            elif paths:
                shape = shapes.without(shape, path) | {path: _HIDDEN}
    return found[::-1]


def _has_result(migration: Migration, path: str, shape: Shape) -> bool:
    """Return False if a shape has another type at a path than the one that a `Convert` returns."""
    if not isinstance(migration, Convert) or shape.get(path, _HIDDEN) == _HIDDEN:
        return True
    return not shapes.conflict({path: shapes.shape_of(migration._codecs[1].type)[""]}, shape, "", of_keys=True)


def _spellings(segments: Sequence[str], shape: Shape, names: Mapping[str, str], at: str = "") -> Iterator[str]:
    """Yield the paths in a shape that some segments lead to from `at`. `names` has the classes of its records."""
    if not segments or shape.get(at) == _HIDDEN or ("any" in shape.get(at, ()) and f"{at}.{segments[0]}" not in shape):
        yield ".".join([at, *segments])
    elif (inner := f"{at}.{segments[0]}") in shape:
        yield from _spellings(segments[1:], shape, names, inner)
    elif "variant" in shape.get(at, ()) and not segments[0].startswith("<"):
        for each in sorted(Graph(shape).classes(at)):
            yield from _spellings(segments, shape, names, each)
    elif "record" in shape.get(at, ()) and segments[0] == f"<{names.get(at)}>":
        yield from _spellings(segments[1:], shape, names, at)


def with_classes(
    changes: Sequence[Change], declared: Sequence[Change], types: Sequence[tuple[str, JsonType]]
) -> list[Change]:
    """Tell each change which records it meets. `declared` has the same changes, as `followed` returns them."""
    records = [(at, each) for at, each in types if isinstance(each, Record)]
    finals = list(zip(declared, final_paths(declared), strict=True))
    shape, found = shapes.shape_from(types), []
    for change in changes:
        paths = [path for each, path in finals if each.number == change.number]
        later = [(each.migration, path) for each, path in finals if each.number > change.number]
        is_hidden = any(not isinstance(it, Rename) and any(p.startswith(f"{at}.") for p in paths) for it, at in later)
        around = [each for at, each in records if any(path.startswith(f"{at}.") for path in paths)]
        holders = [(each, name) for at, each in records for name in each.names if f"{at}.{name}" in paths]
        holders = [] if is_hidden else holders
        found.append(
            change._replace(
                defaulted=_records_above(paths[0], shape) if holders else 0,
                is_pinned=any(each.is_pinned for each in declared if each.number == change.number),
                classes=() if is_hidden else {f"<{each.name_in_union}>" for each in around},
                has_joined=any(path.count("<") > change.migration._written.count("<") for path in paths),
                holder=holders[0][0] if holders else None,
                may_skip=isinstance(change.migration, Convert)
                and (
                    (bool(holders) and all(each.may_lack(name) for each, name in holders))
                    or any(isinstance(it, Remove) and all(shapes.is_within(p, at) for p in paths) for it, at in later)
                ),
            )
        )
    return found


def _records_above(path: str, shape: Shape) -> int:
    """Return the number of fields in a row above a path that always hold a record."""
    outer = path.rpartition(".")[0]
    is_record = outer and shape.get(outer) == ["record"] and not outer.endswith(">")
    return 1 + _records_above(outer, shape) if is_record else 0
