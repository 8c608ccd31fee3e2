"""The rule that a migration of a record's class names every place that holds that class.

A path names a place, but a unit belongs to a class. The author decides what each other place needs.

In a recursive type, one path stands for several places, unless another migration names one of them. Then each keeps to
its own path. A `Convert` that is appended must not narrow an earlier one in this way: a value would then depend on
whether it was saved between the two.
"""

import typing
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from typed_raft.objects.values.annotations import annotations_of
from typed_raft.objects.values.json_types import JsonType, json_class
from typed_raft.objects.values.shapes import is_within, kinds_at
from typed_raft.objects.versions.changes import Change, at_final_paths, final_paths
from typed_raft.objects.versions.migrations import Convert, Migration, Remove, Rename
from typed_raft.objects.versions.schema import Field


class _Effect(NamedTuple):
    """A migration of a record. `inside` is the present path from the record, and `former` the migration's own."""

    number: int
    migration: Migration
    inside: str
    former: str

    def line(self, record: str, *, is_in_union: bool) -> str:
        """Return the source of the same migration for the record at another path, which may hold other values too."""
        step = self.migration._step
        if not isinstance(self.migration, Convert):
            return str(type(step)(step.kind, record + self.former, step.new_name))
        function = "function" if self.former == _AROUND else self.migration._function.__name__
        function += _IN_UNION * (is_in_union and not self.inside)
        options = ", affects=[]" * self.migration._is_declared + self.migration._default_source * bool(self.inside)
        return f"Convert({record + self.inside!r}, {function}{options})"

    @property
    def is_inferred(self) -> bool:
        """True for a `Remove` that names no class of a union, and so may be meant for another than this one."""
        return isinstance(self.migration, Remove) and self.migration._inside.count("<") > self.migration._written.count(
            "<"
        )


_Effects: typing.TypeAlias = dict[tuple[type, str], dict[str, list[_Effect]]]
"""The migrations by a class's field, and then by place."""

_RECORDS: typing.Final = frozenset({"record", "namedtuple"})

_AROUND: typing.Final = "$around"
"""The `former` path of a `Convert` whose function gets a collection or a union, and so fits no other place."""

_IN_UNION: typing.Final = "_in_union"
_UNION_ADVICE: typing.Final = (
    f"Write each function that ends in {_IN_UNION} yourself. It takes and returns the whole union at its path, "
    "converts a single record, and returns any other value as it is, also a list of records.\n"
)


def missed_places(owner: str, fields: Collection[Field]) -> Iterator[str]:
    """Describe the migrations that may miss records, with the lines to add."""
    effects: _Effects = defaultdict(dict)
    held: list[tuple[str, type]] = []
    unions: set[str] = set()
    for field in fields:
        records = _records(field)
        held += [
            (field.name + at, it.cls)
            for at, it in field.types
            if at in records and at not in field.graph.homes and it.kind in _RECORDS
        ]
        unions |= {
            field.name + at for at in records if len({*map(json_class, kinds_at(field.shape, at))} - {"null"}) > 1
        }
        final = at_final_paths(field.followed)
        for original, change in zip(field.followed, final, strict=True):
            yield from _whole_trees(owner, original.migration, field)
            yield from _inner_trees(owner, original.migration, change, final, field)
            yield from _outer_records(owner, original.migration, change, final, field)
            for at, effect in _effects(original.migration, change, final, field, records):
                by_place = effects[_declarer(records[at].cls, effect.inside), effect.inside]
                by_place.setdefault(field.name + at, []).append(effect)
    yield from _in_keys(owner, fields, effects)
    if narrowed := next((each for field in fields for each in _narrowed(owner, field, effects)), None):
        yield narrowed
    elif missing := sorted(set(_missing(effects, held, unions, {each.name: each for each in fields}))):
        yield (
            f"The migrations of {owner} change a class in one place, but not in all that hold it. Append these:\n"
            + "".join(f"    {line},\n" for *_, line in missing)
            + _UNION_ADVICE * any(_IN_UNION in line for *_, line in missing)
            + "If a place's values are right already, as in a field that is newer than the migration, give it no "
            "Rename or Remove, but a Convert whose function returns its argument."
        )


def _in_keys(owner: str, fields: Collection[Field], effects: _Effects) -> Iterator[str]:
    """Describe each converted class that the keys of a Map hold too, where no migration reaches."""
    for field in fields:
        for cls in field.keys.traits.records if field.keys else ():
            if any(
                it in _lineage(cls) and any(_converts(found, at) for at in found) for (it, _), found in effects.items()
            ):
                yield (
                    f"The migrations of {owner} convert {cls.__name__}, but cannot change the keys of {field.label}. "
                    "Declare those keys with a copy of that class under another name. If they need the change too, "
                    "move the entries to a new Map with a command."
                )


def _narrowed(owner: str, field: Field, effects: _Effects) -> Iterator[str]:
    """Describe each `Convert` that loses places to a later one.

    The author can accept that, with a further function that is listed at the same position for all these places.
    """
    final, records = at_final_paths(field.followed), _records(field)
    for index, change in enumerate(final):
        if not (change.is_pinned and isinstance(migration := field.followed[index].migration, Convert)):
            continue
        own, reach = final[: index + 1], field.graph.places(change.migration._inside)
        same = [it for it in final[index + 1 :] if it.migration._has_function_of(migration)]
        beyond = [it for it in same if it.migration._inside not in reach]
        is_extended = change.pinned_by(own + beyond, field.graph).is_pinned
        repeated = {it.number for it in same if it.migration._inside in reach - {change.migration._inside}}
        if is_extended and not repeated:
            continue  # `_missing` asks for the lost places first
        meant = dict(_effects(migration, change.pinned_by(own, field.graph), own, field, records))
        for at in sorted(meant.keys() - dict(_effects(migration, change, final, field, records)).keys()):
            by_place = effects[_declarer(records[at].cls, inside := meant[at].inside), inside]
            listed = {field.name + each + inside: _converts(by_place, field.name + each) for each in meant}
            rows = (row for row in zip(*listed.values(), strict=False) if min(it.number for it in row) > change.number)
            if any(all(each.migration._has_function_of(row[0].migration) for each in row) for row in rows):
                continue
            later = [it for it in listed[field.name + at + inside] if it.number > change.number]
            count = max(map(len, listed.values())) + 1
            yield (
                f"The migration {migration} of {owner} applies at every depth, but a later Convert takes "
                f"{field.name}{at} from it. "
                + "".join(_replacement(each, field.followed[index:]) for each in later[:1] if not is_extended)
                + _repetition(field, repeated)
                + "If each Convert is meant for its own path alone, or migrate_object() has applied the earlier one to "
                "every object, say so with a function `keep` that returns its argument. Append these:\n"
                + "\n".join(
                    f"    Convert({path!r}, keep, affects=[]),"
                    for path, its in listed.items()
                    for _ in range(len(its), count)
                )
            )


def _repetition(field: Field, numbers: Collection[int]) -> str:
    """Advise on the `Convert`s that list the function of an earlier one for places that it had reached."""
    lines = " and ".join(str(each.migration) for each in field.followed if each.number in numbers)
    return lines and (
        "Values that were saved between the two would be converted twice. If there are any, first run migrate_object() "
        f"on every object with the class as it was then, and give the function `keep` to {lines}. "
    )


def _replacement(later: _Effect, changes: Sequence[Change]) -> str:
    """Advise to give a `Convert` the path of the first of some changes, with the names that hold at its own turn."""
    path = later.migration._field + final_paths([each for each in changes if each.number < later.number])[0]
    return (
        f"If no object has had {later.migration} yet, change its path to {path!r}, "
        "or delete it if its function is listed there already. "
    )


def _converts(by_place: dict[str, list[_Effect]], place: str) -> list[_Effect]:
    return [each for each in by_place.get(place, ()) if isinstance(each.migration, Convert)]


def _missing(
    effects: _Effects, held: list[tuple[str, type]], unions: set[str], fields: dict[str, Field]
) -> Iterator[tuple[bool, int, bool, str]]:
    """Yield each line after its order. A read notices a missing `Rename` or `Remove`, unless its name is used again."""
    for (cls, inside), by_place in effects.items():
        places = {at: other for at, other in held if other is cls or (inside and cls in _lineage(other))}
        reached = set[tuple[str, int]]()  # a line for one of these would take that place from earlier migrations
        for place in sorted(places, key=lambda at: at.count(".")):
            converts, *others = (_lacked(by_place, place, kind) for kind in (Convert, Rename, Remove))
            names = {f".{name}" for base in _lineage(places[place]) for name in annotations_of(base)}
            settled = max((each.number for each in _converts(by_place, place)), default=0)
            moves = [it for it in chain(*others) if (it.number > settled if it.former in names else converts)]
            moves = [each for each in moves if not each.is_inferred]
            is_in_union = place in unions  # its line comes last, since its function returns the declared class
            converts = [each for each in converts if (place, each.number) not in reached]
            field = fields[place.partition(".")[0]]
            reached |= {(at, each.number) for each in converts for at in _reached(each, place, field)}
            for each in *moves, *converts:
                yield each in converts, each.number, is_in_union, each.line(place, is_in_union=is_in_union)


def _records(field: Field) -> dict[str, JsonType]:
    return {at: each for at, each in field.types if each.kind in _RECORDS}


def _outermost(records: Collection[str], path: str) -> list[str]:
    """Return the records at or below a path that are not inside another of them."""
    inner = [at for at in records if is_within(at, path)]
    return [at for at in inner if not any(at.startswith(f"{outer}.") for outer in inner)]


def _reached(effect: _Effect, place: str, field: Field) -> list[str]:
    """Return the places that a `Convert` would reach if it were appended for one of them."""
    change = Change(effect.number, effect.migration._moved_to(place.removeprefix(field.name) + effect.inside))
    found = _effects(effect.migration, change, at_final_paths(field.followed), field, _records(field))
    return [field.name + at for at, _ in found]


def _lacked(by_place: dict[str, list[_Effect]], place: str, kind: type) -> list[_Effect]:
    """Return the migrations of one kind that another place has beyond the number that this one has."""
    found = {at: [each for each in some if isinstance(each.migration, kind)] for at, some in by_place.items()}
    return max(found.values(), key=len)[len(found.get(place, ())) :]


def _effects(
    migration: Migration, change: Change, final: list[Change], field: Field, records: dict[str, JsonType]
) -> Iterator[tuple[str, _Effect]]:
    """Yield the path of each record that a migration changes. `change` has its present path."""
    found = {}
    taken, returned = migration._codecs if isinstance(migration, Convert) else (None, None)
    for path in change.for_shape(field.shape, final).places:
        if taken and returned and taken.traits.records and (inner := _outermost(records, path)):
            is_regrouped = taken.type.annotation != returned.type.annotation  # as from a list to a dict
            for at in (at for at in inner if not (is_regrouped and records[at].cls in taken.traits.records)):
                found[field.graph.homes.get(at, at)] = _Effect(
                    change.number, migration, "", "" if at == path else _AROUND
                )
        elif at := max((f"{at}." for at in records if path.startswith(f"{at}.")), key=len, default=""):
            inside = path[len(at) - 1 :]
            former = ".".join(["", *migration._segments[-inside.count(".") :]])
            if path in field.shape or not taken:
                found[field.graph.homes.get(at[:-1], at[:-1])] = _Effect(change.number, migration, inside, former)
    return iter(sorted(found.items()))


def _whole_trees(owner: str, migration: Migration, field: Field) -> Iterator[str]:
    trees = migration._trees if isinstance(migration, Convert) else ()
    if cls := next((each for each in trees if each in field.values.traits.records), None):
        yield (
            f"The migration {migration} of {owner} takes {cls.__name__}, which contains itself, so it could miss inner "
            "records or convert them twice. Let it take a copy of that class as it was, and convert the inner records "
            "too. It must not repeat what a Convert of a field does, since that applies at every depth."
        )


def _inner_trees(owner: str, migration: Migration, change: Change, final: list[Change], field: Field) -> Iterator[str]:
    """Describe each `Convert` that gives a function of a whole tree the inner records of its argument once more."""
    if isinstance(migration, Convert) and migration._trees:
        inside = tuple(f"{at}." for at in _records(field) if is_within(at, change.migration._inside))
        for other, moved in zip(field.followed, final, strict=True):
            if other.migration._has_function_of(migration) and moved.migration._inside.startswith(inside):
                yield (
                    f"The migration {migration} of {owner} takes a whole tree, so {other.migration} could convert its "
                    "inner records twice. Let the function convert the inner records too, and give the latter "
                    "Convert a function that returns its argument."
                )


def _outer_records(
    owner: str, migration: Migration, change: Change, final: list[Change], field: Field
) -> Iterator[str]:
    """Describe a `Convert` of whole records inside a tree, if fewer get the record of their class around them."""
    if isinstance(migration, Convert) and migration._codecs[0].traits.records:
        path, graph = change.migration._inside, field.graph
        homes = {graph.homes[at] for at in _outermost(_records(field), path) if at in graph.homes}
        named = [each.migration._inside for each in final if isinstance(each.migration, Convert)]
        outer = (at for at in homes if path.startswith(f"{at}."))
        if missed := [at for at in outer if sum(is_within(at, it) for it in named) < named.count(path)]:
            yield (
                f"The migration {migration} of {owner} gets the inner records of a tree, but not the outer ones of "
                "their class. Append these:\n"
                + "".join(f"    Convert({field.name + at!r}, function, affects=[]),\n" for at in sorted(missed))
                + "Let each function take a copy of its class, and leave the inner records that are converted already "
                "as they are. If the outer values are right too, let it return its argument."
            )


def _lineage(cls: type) -> list[type]:
    """Return a class and its bases, also those of a TypedDict, the most basic last."""
    given = (typing.get_origin(each) or each for each in vars(cls).get("__orig_bases__", ()))
    return [*cls.__mro__, *(base for each in given if isinstance(each, type) for base in _lineage(each))]


def _declarer(cls: type, inside: str) -> type:
    """Return the most basic class that has the field at the start of a path."""
    name = inside[1:].partition(".")[0]
    return next((each for each in reversed(_lineage(cls)) if name in annotations_of(each)), cls)
