"""The reading of a record whose type has become a union of records, or has ceased to be one.

Only a record in a union is stored with the name of its class. For any other, the object's schema record has that name.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from typed_raft.objects.values import records, shapes
from typed_raft.objects.values.graphs import POSITION, Graph, Shape, is_mark
from typed_raft.objects.values.json_types import TYPE_KEY, UNSET_KEY, JsonType, Record
from typed_raft.objects.values.unknown import Json

_NAME: Final = ".$class:"
"""The start of the segment by which a record's class follows its path through the migrations. It is never stored."""


class Retag(NamedTuple):
    """The change of the records at a path, which gives them the tag of the class `name`, or takes it away."""

    graph: Graph
    path: str
    name: str
    adds: bool

    def apply(self, value: Json, prefix: str = "") -> None:
        """Change the JSON at the path `prefix` in place. Raises ValueError for a record of another class."""
        for part in [it for at, it in self.graph.parts(value, prefix) if at == self.path and isinstance(it, dict)]:
            if self.adds:
                entries = {TYPE_KEY: self.name} | part  # a tag is the first entry
                part.clear()
                part.update(entries)
            elif (tag := part.pop(TYPE_KEY, None)) != self.name and (tag or not self._is_from_before(part)):
                raise ValueError(
                    f"it holds a {tag or 'record of another class'}, and the code declares only {self.name} there. If "
                    "newer code wrote it, upgrade the node. Otherwise declare the union again, or replace the value"
                )

    def _is_from_before(self, part: dict[str, Json]) -> bool:
        """Return True for a record from before the union. Release 2.0.0 has given both the same stamp."""
        return "record" in self.graph.shape[self.path] and part.keys() - {UNSET_KEY} <= self.graph.fields(self.path)


def single_classes(types: Iterable[tuple[str, JsonType]]) -> dict[str, str]:
    """Return the names of the records that would get a tag in a union, by their paths."""
    return {
        path: each.cls.__name__
        for path, each in types
        if isinstance(each, Record) and not (path.endswith(">") or each.positions or each.tag)
        if not records.is_typed_dict(each.cls)
    }


def has_unions(first: Shape, second: Shape) -> bool:
    """Return True if one of two shapes has a union of records."""
    return ".<" in "".join(first) or ".<" in "".join(second)


def joins_union(single: Shape, other: Shape) -> bool:
    """Return True if the first shape has a single record where the other has a union of records."""
    unions = (path for path, kinds in other.items() if "variant" in kinds)
    return any("record" in (kinds := single.get(path, ())) and "variant" not in kinds for path in unions)


def named(shape: Shape, classes: Mapping[str, str]) -> Shape:
    """Return a stored shape with the names of its `single_classes`."""
    return shape | {path + _NAME + name: [POSITION] for path, name in classes.items()}


def unnamed(shape: Shape) -> Shape:
    """Return a shape without those names."""
    return {path: kinds for path, kinds in shape.items() if _NAME not in path}


def lost_class(shape: Shape, declared: Iterable[tuple[str, JsonType]], history: Collection[Shape]) -> str:
    """Describe a class of a `named` shape that has not just been renamed: it was in a union with its successor."""
    for path, _, name in (each.partition(_NAME) for each in shape if _NAME in each):
        unions = [each for each in history if f"{path}.<{name}>" in each]
        now = {it.cls.__name__ for at, it in declared if at in {path, f"{path}.<{it.cls.__name__}>"}} if unions else ()
        if name not in now and any(f"{path}.<{other}>" in each for each in unions for other in now):
            return f"it was stored with the class {name}: declare that in the union again, or replace the value"
    return ""


def mistaken_class(shape: Shape, declared: Graph, field: str) -> str:
    """Describe a class that `retagged` has left without its tag, and whose stored fields may choose another one."""
    for path, _, name in sorted(each.partition(_NAME) for each in shape if _NAME in each):
        classes = {at: declared.fields(declared.homes.get(at, at)) for at in declared.classes(path)}
        remedy = f"add Convert({field + path!r}, function) to the migrations"
        if (own := classes.get(f"{path}.<{name}>")) is not None:
            stored = Graph(shape)
            if taken := (stored.fields(stored.homes.get(path, path)) - own) & set().union(*classes.values()):
                other = f"only another class of the union has its field {min(taken)}"
                return f"it was stored with the class {name}, and {other}: {remedy}"
        elif classes and "variant" not in shape[path]:
            return f"it was stored with the class {name}, which the union lacks: {remedy}"
    return ""


def retagged(shape: Shape, wanted: Collection[str], singles: Mapping[str, str]) -> tuple[list[Retag], Shape]:
    """Plan the reading of a `named` shape by a type with the paths `wanted` and `singles`. Return the new shape too."""
    found = list[Retag]()
    while retag := _next(shape, wanted, singles):
        path, member = retag.path, f"{retag.path}.<{retag.name}>"
        inside, others = shape, [each for each in shape[path] if each not in {"record", "variant"}]
        fields = {
            at: it for name in retag.graph.fields(path) for at, it in shapes.part_of(inside, f"{path}.{name}").items()
        }
        classes = (f"{path}.<", path + _NAME)
        shape = {at: kinds for at, kinds in shape.items() if at not in fields and not at.startswith(classes)}
        if retag.adds:
            shape |= shapes.part_of(fields, path, member) | {member: ["record"], path: sorted([*others, "variant"])}
        else:
            shape |= shapes.merged(fields, shapes.part_of(inside, member, path)) | {path: sorted([*others, "record"])}
        found.append(retag)
    return found, shape


def _next(shape: Shape, wanted: Collection[str], singles: Mapping[str, str]) -> Retag | None:
    marks = (each.partition(_NAME) for each in shape if _NAME in each)
    added = [(at, name, True) for at, _, name in marks if f"{at}.<{name}>" in wanted and "variant" not in shape[at]]
    removed = [(at, name, False) for at, name in singles.items() if f"{at}.<{name}>" in shape]
    for path, name, adds in sorted(added + removed):
        if not any(map(is_mark, shapes.part_of(shape, path))):  # the marks of a recursive type count segments
            return Retag(Graph(shape), path, name, adds)
    return None
