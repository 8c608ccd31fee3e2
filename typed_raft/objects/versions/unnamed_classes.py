"""The class of a single record that a caller or an older timer describes only by its fields.

It matters where the leader declares a union in that place. A class that is not certain stays unknown, and the call is
then refused unless the record's keys fit only one class.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

from typed_raft.objects.values import records
from typed_raft.objects.values.graphs import Graph, Shape
from typed_raft.objects.values.json_types import JsonType, Record
from typed_raft.objects.versions.call_version import demands_of
from typed_raft.objects.versions.schema_record import Placement, Plan


def classes_in(
    shape: Shape, types: Sequence[tuple[str, JsonType]], plan: Callable[[], Plan], *, has_present_fields: bool = True
) -> dict[str, str]:
    """Return the classes of the single records in a shape that are unions in the declared `types`, by their paths.

    Without `has_present_fields`, a migration may still rename the fields, so only the object's record counts.
    """
    unions: dict[str, dict[str, Record]] = {}
    for path, each in types:
        if path.endswith(">") and isinstance(each, Record) and not (each.tag or records.is_typed_dict(each.cls)):
            unions.setdefault(path.rpartition(".")[0], {})[each.name_in_union] = each
    graph, declared, found = Graph(shape if unions else {}), dict[str, str](), dict[str, str]()
    for path in sorted(graph.shape):
        outer, _, last = path.rpartition(".")
        at = declared[path] = path and f"{declared.get(outer, outer)}.{last}"
        if at in unions and "record" in shape[path] and "variant" not in shape[path] and path not in graph.homes:
            fields = graph.fields(path)
            names = _recorded(fields, unions[at], plan().placements.values())
            if not names and has_present_fields:
                names = _fitting(fields, unions[at])
            if len(names) == 1:
                found[path] = names.pop()
                declared[path] = f"{at}.<{found[path]}>"
    return found


def _recorded(fields: set[str], union: Mapping[str, Record], placements: Iterable[Placement]) -> set[str]:
    """Return the classes that the object has stored alone with these fields, if one has joined a union there too."""
    found = [
        (name, each) for each in placements for name, it in each.single_records() if name in union and it == fields
    ]
    has_joined = any(at.endswith(f".<{name}>") for name, each in found for at in each.field.shape)
    return {name for name, _ in found if has_joined}


def _fitting(fields: set[str], union: Mapping[str, Record]) -> set[str]:
    """Return the classes that have all the fields. If one has no other, drop those that need a further one."""
    found = {name for name, each in union.items() if fields <= each.names.keys()}
    if any(fields == union[name].names.keys() for name in found):
        return {name for name in found if fields >= {*demands_of(union[name])[0]}}
    return found
