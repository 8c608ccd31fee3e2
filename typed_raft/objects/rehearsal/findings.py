"""The effects of a deployment on one stored value, found in what the reader has made of it."""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import override

import msgspec

from typed_raft.objects.rehearsal.differences import Comparison
from typed_raft.objects.rehearsal.effects import ABSENT, Finding, Kind
from typed_raft.objects.rehearsal.masking import marking_secrets
from typed_raft.objects.timers import ReadArguments
from typed_raft.objects.values import shapes
from typed_raft.objects.values.codec import Codec
from typed_raft.objects.values.graphs import Graph
from typed_raft.objects.values.json_types import EACH, KEY
from typed_raft.objects.values.unknown import Json
from typed_raft.objects.values.violations import Violation
from typed_raft.objects.versions.changes import Change
from typed_raft.objects.versions.migrations import Convert
from typed_raft.objects.versions.schema import Field, Signature


def _changes_in(
    name: str, graph: Graph, key: str | None, changes: Sequence[Change], forms: Sequence[bytes]
) -> list[Finding]:
    """Compare the `forms` of a value, or of a Map's entry: as stored, after the `changes`, and as read."""
    before, between, after = map(msgspec.json.decode, forms)
    comparison = Comparison(name, graph)
    before = before if key is None else {key: before}
    for change in changes:
        try:
            before = _with_new_names(name, change, before, comparison.found)
        except ValueError:  # it needs the result of an earlier `Convert`, whose comparison then includes it
            return _changes_in(name, graph, key, [each for each in changes if each is not change], forms)
    comparison.compare("" if key is None else f".{EACH}", before if key is None else before[key], between, after)
    return comparison.found


def changes_in_field(
    field: Field, key: str | None, changes: Sequence[Change], forms: Sequence[bytes]
) -> Iterable[Finding]:
    """Compare the `forms` of a field's value, or of its entry `key`."""
    found = _changes_in(field.name, field.graph, key, changes, forms)
    return marking_secrets(found, field.values, changes, in_map=field.keys is not None)


def changes_in_timer(name: str, method: Signature, stored: bytes, read: ReadArguments) -> Iterator[Finding]:
    """Compare a timer's stored arguments with those that its method `name` gets. A path is `method(parameter)...`."""
    given = method.split_arguments(stored)
    for parameter, codec in method.parameters.items():
        path = f"{name}({parameter})"
        if parameter not in given:
            yield Finding(path, Kind.FILLED)
            continue
        changes, converted = read.converted.get(parameter, ((), original := bytes(given[parameter])))
        try:
            known = codec.encode(read.values[parameter])
        except TypeError:  # a validator has returned a value of another type
            known = converted
        if changes or known != original:
            found = _changes_in(path, _graph_of(codec), None, changes, (original, converted, known))
            yield from marking_secrets(found, codec, changes, in_map=False)


@cache
def _graph_of(codec: Codec) -> Graph:
    return Graph(shapes.shape_of(codec.type))


class _Watched(Change):
    """A `Rename` or `Remove` that collects the values which it takes from their records."""

    taken_values: list[Json]

    @override
    def _move(self, parent: Json, name: str) -> Json:
        if isinstance(parent, dict) and name in parent:
            self.taken_values.append(parent[name])
        return super()._move(parent, name)


def _with_new_names(name: str, change: Change, value: Json, found: list[Finding]) -> Json:
    """Apply a change unless it is a `Convert`, so that each field is compared with its successor. Raises ValueError."""
    for retag in change.retags:
        retag.apply(value)
    if isinstance(change.migration, Convert):
        return value
    step, watched = change.migration._step, _Watched._make(change)
    taken = watched.taken_values = []
    value = watched._changed(value)
    path = name + step.path if step.path[:1] == "." else step.path  # one that was moved to an argument has no field
    if not step.new_name:
        found += [Finding(path, Kind.DROPPED, each) for each in taken]
    elif taken:
        found.append(Finding(path, Kind.RENAMED, detail=step.new_name, times=len(taken)))
    return value


def violations_in(
    field: Field, violations: Sequence[Violation], known: bytes, changes: Sequence[Change]
) -> Iterable[Finding]:
    """Return the constraints that a value violates after the `changes`, by the paths of its parts."""
    return marking_secrets(_located(field, violations, known), field.values, changes, in_map=field.keys is not None)


def violations_of_key(field: Field, name: str) -> Iterator[Finding]:
    """Yield the constraints that the key of a Map's entry violates."""
    assert field.keys is not None
    for violation in field.keys.violations(field.keys.encode(field.keys.key_of(name))):
        yield Finding(f"{field.name}.{KEY}", Kind.INVALID, detail=violation.msg)


def _located(field: Field, violations: Sequence[Violation], known: bytes) -> Iterator[Finding]:
    graph, whole = field.graph, msgspec.json.decode(known)
    for violation in violations:
        path, part = "" if field.keys is None else f".{EACH}", whole
        for wanted in violation.loc:
            steps = graph.steps(part, path := graph.home_of(part, path))
            if steps and steps[0][1] is None:  # the class of a union
                steps = graph.steps(part, path := graph.home_of(part, steps[0][0]))
            path, part = next(((at, part[key]) for at, key in steps if str(key) == str(wanted)), (path, part))
        yield Finding(field.name + path, Kind.INVALID, ABSENT, ABSENT if violation.is_hidden else part, violation.msg)
