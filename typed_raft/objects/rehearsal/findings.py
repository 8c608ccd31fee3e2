"""The effects of a deployment on one stored value, found in what the reader has made of it."""

import typing
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache

import msgspec

from typed_raft.objects.rehearsal.differences import Comparison, taken
from typed_raft.objects.rehearsal.effects import ABSENT, Finding, Kind
from typed_raft.objects.timers import ReadArguments
from typed_raft.objects.values import shapes
from typed_raft.objects.values.codec import Codec
from typed_raft.objects.values.graphs import Graph
from typed_raft.objects.values.json_types import EACH
from typed_raft.objects.values.unknown import Json
from typed_raft.objects.values.violations import Violation
from typed_raft.objects.versions.changes import Change, final_paths
from typed_raft.objects.versions.migrations import Convert
from typed_raft.objects.versions.schema import Field, Signature


def changes_in(
    name: str, graph: Graph, key: str | None, changes: Sequence[Change], forms: Sequence[bytes]
) -> list[Finding]:
    """Compare the `forms` of a value, or of a Map's entry: as stored, after the `changes`, and as read."""
    before, between, after = (msgspec.json.decode(each) for each in forms)
    comparison = Comparison(name, graph)
    before = before if key is None else {key: before}
    for change in changes:
        before = _with_new_names(name, change, before, comparison.found)
    comparison.compare("" if key is None else f".{EACH}", before if key is None else before[key], between, after)
    if not any(_converts_secret(each.migration._codecs) for each in changes if isinstance(each.migration, Convert)):
        return comparison.found
    return [each._replace(is_secret=_may_be_secret(graph, changes, each.path)) for each in comparison.found]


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
            yield from changes_in(path, _graph_of(codec), None, changes, (original, converted, known))


@cache
def _graph_of(codec: Codec) -> Graph:
    return Graph(shapes.shape_of(codec.type))


def _with_new_names(name: str, change: Change, value: Json, found: list[Finding]) -> Json:
    """Apply a change unless it is a `Convert`, so that each field is compared with its successor."""
    step = change.migration._step
    path = (
        name + step.path if step.path.startswith(".") else step.path
    )  # one that was moved to an argument has no field
    with suppress(ValueError):  # it needs the result of an earlier `Convert`, whose comparison then includes it
        for retag in change.retags:
            retag.apply(value)
        if not isinstance(change.migration, Convert):
            changed = change._replace(retags=()).apply(msgspec.json.decode(msgspec.json.encode(value)))
            renamed = Finding(path, Kind.RENAMED, detail=step.new_name)
            parts = taken(value, changed, step.new_name)
            found += (renamed if step.new_name else Finding(path, Kind.DROPPED, each) for each in parts)
            return changed
    return value


@cache
def _converts_secret(codecs: tuple[Codec, Codec]) -> bool:
    """Return True if a function takes or returns a secret, so that a value without the mark may be one too."""
    return any(_is_secret(each.annotation) for codec in codecs for _, each in shapes.types_in(codec.type))


def _is_secret(annotation: object) -> bool:
    return hasattr(annotation, "get_secret_value") or any(map(_is_secret, typing.get_args(annotation)))


def _may_be_secret(graph: Graph, changes: Sequence[Change], path: str) -> bool:
    """Return True if a path overlaps that of a function which converts a secret. In a recursive type, any may."""
    inside = "".join(path.partition(".")[1:])
    return bool(graph.homes) or any(
        shapes.is_within(inside, at) or shapes.is_within(at, inside)
        for change, final in zip(changes, final_paths(changes), strict=True)
        if isinstance(change.migration, Convert) and _converts_secret(change.migration._codecs)
        for at in (change.migration._inside, final)
    )


def violations_in(field: Field, violations: Sequence[Violation], known: bytes) -> Iterator[Finding]:
    """Yield the constraints that a value violates, by the paths of its parts."""
    graph, whole = field.graph, msgspec.json.decode(known)
    for violation in violations:
        path, part = "" if field.keys is None else f".{EACH}", whole
        for wanted in violation.loc:
            steps = graph.steps(part, path := graph.home_of(part, path))
            if steps and steps[0][1] is None:  # the class of a union
                steps = graph.steps(part, path := graph.home_of(part, steps[0][0]))
            path, part = next(((at, part[key]) for at, key in steps if str(key) == str(wanted)), (path, part))
        yield Finding(field.name + path, Kind.INVALID, ABSENT, ABSENT if violation.is_hidden else part, violation.msg)
