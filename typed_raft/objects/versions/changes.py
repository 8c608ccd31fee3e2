"""The effect of a migration on the stored values of one field, and on their shape."""

import re
import typing
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from functools import lru_cache
from typing import NamedTuple

import msgspec

from typed_raft.objects.values import shapes
from typed_raft.objects.values.graphs import Graph, Shape, is_position
from typed_raft.objects.values.json_types import (
    EACH,
    KEY,
    TYPE_KEY,
    UNSET_KEY,
    JsonType,
    Record,
    Union,
    class_of_json,
    json_class,
)
from typed_raft.objects.values.retagging import Retag, single_classes
from typed_raft.objects.values.unknown import Json
from typed_raft.objects.versions.migrations import Convert, Migration, Remove, Rename, ToMap
from typed_raft.objects.versions.skips import note_skip


class Change(NamedTuple):
    """A migration that affects the values of one field. `number` is its place in the class's list, from 1."""

    number: int
    migration: Migration
    graph: Graph = Graph({})
    """The shape of the values."""
    places: Collection[str] = ()
    """The paths in that shape at which the change applies."""
    only_checks: bool = False
    """True if the object has only ever had a `Convert`'s result type, and none that its function takes.

    Either the class had the new type before it had the migration, or the function's annotation is wrong. So the values
    stay as they are, and one that the function would change is an error.
    """
    is_pinned: bool = False
    """True if the declared type already shows that the change must keep to its own path."""
    subtrees: Collection[str] = ()
    """The paths that are named for a function of a whole tree. Inside its argument, it must convert them itself."""
    retags: Sequence[Retag] = ()
    """The changes that come first, because this one expects a union where a single record was stored."""
    classes: Collection[str] = ()
    """The declared classes on the way to the changed values, as segments such as `<Card>`; none if they are unknown."""
    has_joined: bool = False
    """True if the declared type has a union where the path names no class."""
    holder: Record | None = None
    """The declared class that has the changed field."""
    may_skip: bool = False
    """True if a record without the field needs no `Convert`: the field has no default, or is removed later."""
    defaulted: int = 0
    """The number of segments before that field's own that are always records, so that their defaults contain it."""
    is_doubtful: bool = False
    """True if its path names no class, and this one may have joined the union or gained the field only afterwards."""

    @property
    def fills_default(self) -> bool:
        """True for a `Convert` that states a former default."""
        return isinstance(self.migration, Convert) and self.migration._has_default

    @property
    def taken(self) -> Shape:
        """The shape of the parameter of a `Convert`'s function, at the migration's path."""
        migration = self.migration
        return shapes.shape_of(migration._codecs[0].type, migration._inside) if isinstance(migration, Convert) else {}

    @property
    def expected_paths(self) -> set[str]:
        """The paths that the migration names, and those of its function's parameter."""
        path = self.migration._inside
        return {*self.taken, *(path.rsplit(".", up)[0] for up in range(path.count(".")))}

    @property
    def named_unions(self) -> list[str]:
        """The paths of the unions of which the migration's path names a class."""
        path = self.migration._inside
        return [path[: each.start()] for each in re.finditer(r"\.<", path)]

    @property
    def inferred_classes(self) -> set[str]:
        """The segments for classes that the path has gained since it was written."""
        segments = {each for each in self.migration._segments if each.startswith("<")}
        return segments.difference(self.migration._written.split("."))

    @property
    def _makes_union(self) -> bool:
        """True for a `Convert` of a single record to a union. A record with a tag was written with its result type."""
        if not isinstance(self.migration, Convert) or self.migration._inside.endswith(">"):
            return False
        old, new = (each.type for each in self.migration._codecs)
        return isinstance(old, Record) and isinstance(new, Union) and bool(new.variants)

    def returned_classes(self, declared: Iterable[tuple[str, JsonType]]) -> dict[str, str]:
        """Return the `single_classes` in the result of a `Convert` that have since joined a `declared` union."""
        if not isinstance(migration := self.migration, Convert):
            return {}
        members = {each.cls.__name__ for at, each in declared if at.endswith(">")}
        found = single_classes(shapes.types_in(migration._codecs[1].type, migration._inside)) if members else {}
        return {at: name for at, name in found.items() if name in members}

    def in_unions(self, shape: Shape) -> list[Change]:
        """Return one change for each of its classes in a stored union that its path passes without naming a class."""
        graph, paths = Graph(shape), [""]
        for segment in self.migration._segments:
            holders = (each for at in paths for each in self._own_classes(graph, at, segment) or [at])
            paths = [f"{each}.{segment}" for each in holders]
        found = [self._replace(migration=self.migration._respelled(each)) for each in paths]
        if len(found) > 1 and self.fills_default:
            return [each._replace(is_doubtful=each.migration._inside not in shape) for each in found]
        return found

    def _own_classes(self, graph: Graph, union: str, segment: str) -> list[str]:
        stored, kinds = sorted(graph.classes(union)), graph.shape.get(union, ())
        own = [each for each in stored if each.rpartition(".")[2] in self.classes]
        if segment[0] in "<*$" or segment.isdigit() or (graph.homes and "record" not in kinds and own == stored):
            return []
        if "record" in kinds:  # single records have the same stamp, and no path with a class finds those
            return own if self.has_joined and own != stored else []
        return own if self.classes or graph.homes else stored

    def spelled_in(self, shape: Shape, current: Graph, history: Sequence[Change]) -> Shape:
        """Return a stored shape in which the paths of a field's changes are spelled out, even if it was folded."""
        return Graph(shape).marked_like(current).unfolded(each.migration._inside for each in history).shape

    def for_shape(self, shape: Shape, history: Sequence[Change] = (), declared: Shape | None = None) -> Change:
        """Return this change as it applies to values of a shape. `history` has all changes of the field.

        It keeps to its own path if another migration spells out one of its other places, as 1.1.0 does, or if its
        function gets a whole recursive record. Where the shape says nothing, as under `Any`, the `declared` one leads.
        """
        unknown = [at for at, kinds in shape.items() if "any" in kinds and "any" not in (declared or shape).get(at, ())]
        if declared and (unknown or not shape):
            former = _before(declared, [each for each in history if each.number >= self.number])
            parts = (shapes.part_of(former, at) for at in (unknown if shape else [""]))
            shape = shapes.merged(shape, {at: kinds for part in parts for at, kinds in part.items()})
        graph, path = Graph(shape), self.migration._inside
        places = graph.places(path)
        is_nested = path.endswith(">") and any(each.startswith(f"{path}.") for each in places)
        is_pinned = self.is_pinned or is_nested or self._overlaps(graph, history)
        if isinstance(self.migration, Convert) and path not in graph.homes and self.migration._is_of_tree:
            places -= graph.homes.keys() - graph.same.keys()  # each belongs to the tree of its class around it
        named = (each.migration._inside for each in history if each.migration._has_function_of(self.migration))
        takes_tree = isinstance(self.migration, Convert) and self.migration._trees
        subtrees = {at for each in named for at in graph.places(each)} if takes_tree else ()
        return self._replace(graph=graph, places={path} if is_pinned else places, subtrees=subtrees)

    def pinned_by(self, final: Sequence[Change], declared: Graph) -> Change:
        """Pin this change if another may spell out one of its places. All of them have their final paths."""
        is_unknown = any(each.rpartition(".")[0] not in declared.shape for each in self._alike(final))
        return self._replace(is_pinned=is_unknown or self._overlaps(declared, final))

    def _alike(self, history: Sequence[Change]) -> set[str]:
        """Return the other paths at which the same kind of migration changes a field of the same name."""
        own = self.migration
        alike = (each.migration for each in history if each.migration._segments[-1:] == own._segments[-1:])
        return {each._inside for each in alike if type(each) is type(own)} - {own._inside}

    def _overlaps(self, graph: Graph, history: Sequence[Change]) -> bool:
        holders = graph.holders(graph.places(self.migration._inside))
        return any(holders & graph.holders(graph.places(each)) for each in self._alike(history))

    @property
    def is_of_whole_field(self) -> bool:
        """True if the migration cannot be applied to the entries of a dict one by one."""
        return self.migration._inside in {"", f".{KEY}"}

    def reshape(self, shape: Shape) -> Shape:
        """Return the shape of values after this change."""
        migration, places = self.migration, self.places or [self.migration._inside]
        shape = shape if isinstance(migration, Rename) else Graph(shape).rehomed(places).shape
        for path in sorted(places, reverse=True):  # inner ones first
            if self.fills_default and path.rpartition(".")[0] in shape:
                shape = {path: []} | shape
            if path in shape and not (isinstance(migration, Remove) and is_position(shape, path)):  # it stays taken
                kept = (
                    shapes.part_of(shape, path, renamed_path(migration, path)) if isinstance(migration, Rename) else {}
                )
                if isinstance(migration, Convert):
                    kept = self.graph.keeping_cycles(shapes.shape_of(migration._codecs[1].type, path))
                shape = shapes.without(shape, path)
                shape |= shapes.merged({each: shape[each] for each in kept if each in shape}, kept)
        return shape

    def misses_untagged(self, shape: Shape) -> bool:
        """Return True if the path names a class of a union, and may be meant for values from before the union."""
        path = self.migration._inside
        return any(
            "record" in shape.get(path[: tag.start()], ())
            and (self.fills_default or path[: tag.start()] + path[tag.end() :] in shape)
            for tag in re.finditer(r"\.<[^.]*>", path)
        )

    def mismatch(self, shape: Shape, *, of_result: bool = False) -> str:
        """Describe why a `Convert` would misread values of a shape, or with `of_result` why its results differ."""
        if not isinstance(migration := self.migration, Convert):
            return ""
        declared = shapes.shape_of(migration._codecs[of_result].type, migration._inside)
        if declared[migration._inside] == ["any"]:
            return ""
        kinds = shape.get(migration._inside, [])
        if not of_result and {"record", "variant"} <= {*kinds} and self._makes_union:  # 2.0.0 gave both one stamp
            shape = shape | {migration._inside: [each for each in kinds if each != "variant"]}
        problem = shapes.conflict(shape, declared, migration._field).partition(": add")[0]
        return problem or ("" if of_result else self._skipped_mismatch(shape))

    def _skipped_mismatch(self, shape: Shape) -> str:
        """Describe values that a `Convert` would skip for their class of JSON, although they lack its result type."""
        migration = self.migration
        assert isinstance(migration, Convert)
        path, taken = migration._inside, migration._codecs[0].traits.json_classes
        skipped = [kind for kind in shapes.kinds_at(shape, path) if json_class(kind) not in taken]
        if not skipped or KEY in migration._segments:
            return ""
        return self.mismatch(shape | {path: skipped}, of_result=True)

    def takes_none_of(self, shape: Shape) -> bool:
        """Return True if a `Convert`'s function takes no class of JSON that values of a shape have."""
        migration = self.migration
        stored = {*map(json_class, shapes.kinds_at(shape, migration._inside))} - {"null"}
        if not isinstance(migration, Convert) or not stored or "any" in stored or KEY in migration._segments:
            return False
        return stored.isdisjoint(migration._codecs[0].traits.json_classes)

    def refuses(self, encoded: bytes) -> bool:
        """Return True if a `Convert`'s function does not take the class of a whole JSON value other than null."""
        assert isinstance(self.migration, Convert)
        return class_of_json(encoded) not in {"null", *self.migration._codecs[0].traits.json_classes}

    def is_needless(self, shape: Shape, *, is_retyped: bool) -> bool:
        """Return True if values of a shape, which a `Convert` does not take, certainly have its new type already.

        `is_retyped` says that the object had another type before. Without that evidence, a function that takes other
        numbers than the stored ones may be meant for them, and only be annotated wrongly.
        """
        migration = self.migration
        assert isinstance(migration, Convert)
        taken, returned = (shapes.shape_of(codec.type, migration._inside) for codec in migration._codecs)
        if self.mismatch(shape, of_result=True):
            return False
        return is_retyped or (
            returned.keys() <= shape.keys()
            and not any(
                {"float", "decimal"} & {*kinds} and {"int", "float"} & {*shape.get(path, ())} - {*kinds}
                for path, kinds in taken.items()
            )
        )

    def is_certainly_due(self, value: Json, current: Shape) -> bool:
        """Return True if JSON without a stamp shows that it has not had this change, or can have it again."""
        if not isinstance(migration := self.migration, Convert):
            return migration._inside not in current  # another field may have taken the name
        old, new = ({*map(json_class, shapes.shape_of(each.type)[""])} for each in migration._codecs)
        found = set[str]()

        def note(part: Json) -> Json:
            found.add(class_of_json(msgspec.json.encode(part)))
            return part

        _at(value, migration._segments, note)
        return KEY not in migration._segments and found <= (old - new) | {"null"}

    def apply(self, value: Json) -> Json:
        """Change decoded JSON, in place where possible, and return it. Raises what a `Convert`'s function raises."""
        for retag in self.retags:
            retag.apply(value)
        if self.is_doubtful and self._changed(deepcopy(value)) != value:
            raise ValueError(
                f"the path {self.migration._written!r} names no class, and the object does not show whether it was "
                "meant for this record's class: name the classes in a new migration's path, or first run "
                "migrate_object() and the pending timers with the deployed code"
            )
        return self._changed(value)

    def _changed(self, value: Json) -> Json:
        segments, graph = self.migration._segments, self.graph
        starts = _starts(graph, frozenset(self.places)) if graph.homes else {}

        def descend(part: Json, depth: int, at: str) -> Json:
            if depth == len(segments):
                converted = self._tagged_like(part, self._convert(part))
                if self.subtrees and at in graph.shape:
                    self._check_subtrees(part, converted, at)
                return converted
            inner = f"{at}.{(segment := segments[depth])}"
            if depth == len(segments) - 1 and not isinstance(self.migration, Convert):
                return self._move(part, segment)
            if segment.startswith("<"):
                return descend(part, depth + 1, inner) if _class_of(graph, part, at) == segment else part
            if isinstance(part, dict) and segment == EACH and {"record", "variant"} & {*graph.shape.get(at, ())}:
                return part  # in a union of a list and a record, `*` means only the list's values
            if segments[depth:] == [KEY]:
                return self._convert_keys(part) if isinstance(part, dict) and not self.only_checks else part
            return self._below(part, at, depth, lambda each: descend(each, depth + 1, inner))

        if not starts:
            return descend(value, 0, "")
        ends = self.places if isinstance(self.migration, Convert) and self.migration._trees else ()
        return _through(graph, value, "", starts, ends, lambda part, rest, at: descend(part, len(segments) - rest, at))

    def _below(self, part: Json, path: str, depth: int, change: Callable[[Json], Json]) -> Json:
        """Apply `change` to the values that the segment at a depth names in a part."""
        segment = self.migration._segments[depth]
        if isinstance(part, dict) and segment not in part and segment != EACH:
            return self._completed(part, path, depth)
        return _at(part, [segment], change)

    def _completed(self, record: dict[str, Json], path: str, depth: int) -> Json:
        """Give a record that lacks the field at a depth of the path the converted former default, or note the skip."""
        migration, graph = self.migration, self.graph
        if not isinstance(migration, Convert) or f"{path}.{KEY}" in graph.shape:
            return record
        name = migration._segments[depth]
        if inner := len(migration._segments) - 1 - depth:
            if inner <= self.defaulted:
                note_skip(self.number, migration, name)
        elif migration._has_default:
            record[name] = self._replace(only_checks=False)._convert(msgspec.json.decode(migration._encoded_default))
            if self.holder and hasattr(self.holder.cls, "model_fields_set"):  # as if it had been saved with its default
                record.setdefault(UNSET_KEY, []).append(name)
        elif not self.may_skip and (self.holder or graph.is_record(graph.homes.get(path, path))):
            note_skip(self.number, migration, name)
        return record

    def _convert(self, value: Json) -> Json:
        assert isinstance(self.migration, Convert)
        (old, new), encoded = self.migration._codecs, msgspec.json.encode(value)
        stored_class = class_of_json(encoded)
        if self.only_checks and value is not None and stored_class in new.traits.json_classes:
            self._check_unchanged(encoded)
            return value
        if stored_class not in old.traits.json_classes and (value is None or stored_class in new.traits.json_classes):
            return value  # None, or a value of the new type that the class wrote before it had this migration
        is_in_union = "variant" in self.graph.shape.get(self.migration._inside, ())
        if is_in_union and isinstance(value, dict) and TYPE_KEY in value and self._makes_union:
            return value
        converted = self.migration._function(old.decode_whole(encoded))
        return msgspec.json.decode(new.encode_checked(converted, lambda: old.violations(encoded)))

    def _tagged_like(self, before: Json, after: Json) -> Json:
        """Give a converted record of a union its tag again, unless the function returns another class."""
        assert isinstance(self.migration, Convert)
        if not (isinstance(before, dict) and isinstance(after, dict) and TYPE_KEY in before):
            return after
        old, new = (each.type for each in self.migration._codecs)
        is_same = isinstance(new, Record) and not new.tag and new.cls.__name__ in (before[TYPE_KEY], old.cls.__name__)
        return {TYPE_KEY: before[TYPE_KEY]} | after if is_same and self.migration._inside.endswith(">") else after

    def _check_subtrees(self, before: Json, after: Json, path: str) -> None:
        """Raise ValueError if a function has left one of the `subtrees` as it was, but would change it by itself."""
        for inner, key in self.graph.steps(before, self.graph.home_of(before, path)):
            try:
                old, new = (before, after) if key is None else (before[key], after[key])
            except LookupError, TypeError:  # the function has rebuilt this part
                continue
            if inner not in self.subtrees:
                self._check_subtrees(old, new, inner)
            elif old and self._is_same_result(old, new) and not self._is_same_result(old, self._convert(old)):
                raise ValueError("its function takes a whole tree, so let it convert the inner records too")

    def _is_same_result(self, first: Json, second: Json) -> bool:
        """Return True if two JSON values are equal in a `Convert`'s result type, whatever their tags and defaults."""
        assert isinstance(self.migration, Convert)
        codec = self.migration._codecs[1]
        with suppress(Exception):  # a value of another type
            one, other = (codec.decode_whole(msgspec.json.encode(each)) for each in (first, second))
            return one == other or codec.encode(one) == codec.encode(other)
        return False

    def _check_unchanged(self, encoded: bytes) -> None:
        assert isinstance(self.migration, Convert)
        codec, function, would_change = self.migration._codecs[1], self.migration._function, False
        with suppress(Exception):  # the function is not meant for such a value: it raises, or returns a wrong type
            before = codec.encode(value := codec.decode_whole(encoded))
            codec.check(result := function(value), after := codec.encode(result))
            would_change = after != before and result != codec.decode(before)
        if would_change:
            raise TypeError(
                f"the stored value does not fit the parameter of {function.__name__}, but has its result type. If it "
                "needs no conversion, keep the annotations and let the function return it as it is, after an "
                "isinstance test that no old value passes: for a collection, test its elements. Otherwise annotate the "
                "parameter with the stored type"
            )

    def _convert_keys(self, entries: dict[str, Json]) -> dict[str, Json]:
        assert isinstance(self.migration, Convert)
        (old, new), sources = self.migration._key_codecs, dict[str, str]()
        for name in entries:
            (key,) = typing.cast("dict[object, None]", old.decode(msgspec.json.encode({name: None})))
            (new_name,) = msgspec.json.decode(new.encode_checked({self.migration._function(key): None}))
            if sources.setdefault(new_name, name) != name:
                raise ValueError(f"the keys {sources[new_name]!r:.100} and {name!r:.100} both become {new_name!r:.100}")
        return {new_name: entries[name] for new_name, name in sources.items()}

    def _move(self, parent: Json, name: str) -> Json:
        if isinstance(parent, dict) and name in parent:
            if not (new_name := self.migration._step.new_name):
                del parent[name]
                return parent
            if new_name in parent and parent[new_name] != parent[name]:
                raise ValueError(f"the value has both {name!r} and {new_name!r}")
            parent = {new_name if key == name else key: each for key, each in parent.items()}
            if name in parent.get(UNSET_KEY, ()):
                parent[UNSET_KEY].append(new_name)
        return parent


def renamed_path(migration: Rename, path: str = "") -> str:
    """Return one of the places of a `Rename`, by default its own path, with the new name."""
    return f"{(path or migration._inside).rpartition('.')[0]}.{migration._step.new_name}"


def _before(shape: Shape, changes: Sequence[Change]) -> Shape:
    """Return a shape with the names that held before some changes."""
    for each in reversed(changes):
        if isinstance(migration := each.migration, Rename) and migration._inside:
            back = Rename(f"field{renamed_path(migration)}", migration._segments[-1])
            shape = Change(0, back).for_shape(shape).reshape(shape)
    return shape


def _class_of(graph: Graph, part: Json, path: str) -> str:
    """Return the segment for the class of a part of a union; '' for no record. Raises ValueError if it is unknown."""
    found = graph.class_of(part, path) if isinstance(part, dict) else ""
    if found is None:
        raise ValueError(f"the keys {list(part)!r:.100} fit no single class of the union: replace the value")
    return found


@lru_cache(maxsize=256)
def _starts(graph: Graph, places: frozenset[str]) -> dict[str, int]:
    """Return the last path on the way to each place that a shape has, with the number of segments after it."""
    ways = ([(each.rsplit(".", up)[0], up) for up in range(1, each.count(".") + 1)] for each in places if each)
    return dict(next((start for start in way if start[0] in graph.shape), way[-1]) for way in ways)


def _through(  # the state of a recursion
    graph: Graph,
    part: Json,
    path: str,
    starts: Mapping[str, int],
    ends: Collection[str],
    change: Callable[[Json, int, str], Json],
) -> Json:
    """Follow a shape through a recursive value, and change each part at one of the `starts` once, inner ones first.

    It does not enter the values at `ends`, whose function converts the inner records itself.
    """
    if path in ends:
        return part
    if "variant" in graph.shape[home := graph.home_of(part, path)]:
        _class_of(graph, part, home)
    for inner, key in graph.steps(part, home):
        if key is None:
            part = _through(graph, part, inner, starts, ends, change)
        elif isinstance(part[key], dict | list):
            part[key] = _through(graph, part[key], inner, starts, ends, change)
    start = path if path in starts else home
    return change(part, starts[start], start) if start in starts else part


def _at(value: Json, segments: Sequence[str], change: Callable[[Json], Json]) -> Json:
    """Apply `change` to the parts of JSON at a path. A part that is missing or null on the way is skipped."""
    if not segments:
        return change(value)
    first, rest = segments[0], segments[1:]
    keys: Sequence[object] = ()
    if isinstance(value, list):
        keys = [index for index in range(len(value)) if first in {EACH, str(index)}]
    elif isinstance(value, dict) and first.startswith("<"):  # a tag is the first entry of its object
        return _at(value, rest, change) if f"<{next(iter(value.values()), '')}>" == first else value
    elif isinstance(value, dict):
        keys = list(value) if first == EACH else [first] * (first in value)
    for key in keys:
        value[key] = _at(value[key], rest, change)
    return value


def changes_of(field: str, migrations: Sequence[Migration]) -> list[Change]:
    """Return the changes to the values of a declared field, under all names that it has had, oldest first."""
    found = []
    for number, migration in reversed(list(enumerate(migrations, 1))):
        moves_field = isinstance(migration, Rename | Remove) and not migration._inside
        if moves_field and migration._step.new_name == field:
            field = migration._field
        elif moves_field and migration._field == field:
            break
        elif migration._field == field and not isinstance(migration, ToMap):
            found.append(Change(number, migration))
    return found[::-1]


def _final_path(path: str, changes: Sequence[Change]) -> str:
    for migration in (each.migration for each in changes):
        if isinstance(migration, Rename) and shapes.is_within(path, migration._inside):
            path = renamed_path(migration) + path.removeprefix(migration._inside)
    return path


def final_paths(changes: Sequence[Change]) -> list[str]:
    """Return the path of each change, with the names that hold after all of them."""
    return [_final_path(each.migration._inside, changes[index:]) for index, each in enumerate(changes)]


def at_final_paths(changes: Sequence[Change]) -> list[Change]:
    """Return the changes, moved to their `final_paths`."""
    moved = zip(changes, final_paths(changes), strict=True)
    return [each._replace(migration=each.migration._moved_to(path)) for each, path in moved]


def pinned(changes: Sequence[Change], declared: Graph) -> list[Change]:
    """Pin the changes that keep to their own paths. Unlike a stored shape, `declared` has all places."""
    final = at_final_paths(changes)
    pins = (each.pinned_by(final, declared).is_pinned for each in final)
    return [each._replace(is_pinned=pin) for each, pin in zip(changes, pins, strict=True)]


def changes_within(changes: Sequence[Change], at: str, moved_to: str, declared: Shape) -> list[Change] | None:
    """Return the changes to the record at a path, for one at another. None if a value around it is converted."""
    found = []
    for index, (_, migration, *_) in enumerate(changes):
        path, is_conversion = _final_path(migration._inside, changes[index + 1 :]), isinstance(migration, Convert)
        if path.startswith(f"{at}.") or (is_conversion and path == at):
            inside = ".".join([moved_to, *migration._segments[at.count(".") :]])
            found.append(changes[index]._replace(migration=migration._moved_to(inside)))
        elif isinstance(migration, Convert) and shapes.is_within(at, path):
            old, new = (each.type for each in migration._codecs)
            if not (isinstance(old, Record) and isinstance(new, Record) and at.startswith(f"{path}.<")):
                return None
            member = f"{path}.<{new.name_in_union}>"  # the function is from before the union
            if at == member:
                found.append(changes[index]._replace(migration=migration._moved_to(moved_to)))
            elif shapes.is_within(at, member) or member not in declared:
                return None
    return found


def changed_records(changes: Sequence[Change], types: Sequence[tuple[str, JsonType]]) -> Iterator[tuple[type, int]]:
    """Yield the record classes among a field's `types` whose values a change alters, each with the change's number."""
    records = [(path, each.cls) for path, each in types if each.kind in {"record", "namedtuple"}]
    for index, (number, migration, *_) in enumerate(changes):
        path = migration._inside if isinstance(migration, Convert) else migration._inside.rpartition(".")[0]
        path = _final_path(path, changes[index + 1 :])
        around = [(at, cls) for at, cls in records if shapes.is_within(path, at)]
        found = [] if not around else [max(around, key=lambda each: len(each[0]))]
        if not isinstance(migration, Convert):
            found = [(at, cls) for at, cls in records if re.fullmatch(rf"{re.escape(path)}\.<[^.]*>", at)] or found
        elif migration._codecs[0].traits.records:
            inside = [(at, cls) for at, cls in records if shapes.is_within(at, path)]
            found += [(at, cls) for at, cls in inside if not any(at.startswith(f"{other}.") for other, _ in inside)]
        yield from ((cls, number) for _, cls in found)
