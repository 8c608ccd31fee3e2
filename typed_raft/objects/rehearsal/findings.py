"""The effects of a deployment on one stored value, found in what the reader has made of it."""

import typing
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache

import msgspec

from typed_raft.objects.rehearsal.differences import Comparison, taken
from typed_raft.objects.rehearsal.effects import ABSENT, Finding, Kind
from typed_raft.objects.values import shapes
from typed_raft.objects.values.json_types import EACH
from typed_raft.objects.values.unknown import Json
from typed_raft.objects.values.violations import Violation
from typed_raft.objects.versions.changes import Change, final_paths
from typed_raft.objects.versions.migrations import Convert
from typed_raft.objects.versions.schema import Field


def changes_in(field: Field, key: str | None, changes: Sequence[Change], forms: Sequence[bytes]) -> list[Finding]:
    """Compare the `forms` of a field's value, or of a Map's entry: as stored, after the `changes`, and as read."""
    before, between, after = (msgspec.json.decode(each) for each in forms)
    comparison = Comparison(field.name, field.graph)
    before = before if key is None else {key: before}
    for change in changes:
        before = _with_new_names(change, before, comparison.found)
    comparison.compare("" if key is None else f".{EACH}", before if key is None else before[key], between, after)
    if not any(map(_converts_secret, (each.migration for each in changes))):
        return comparison.found
    return [each._replace(is_secret=_may_be_secret(field, changes, each.path)) for each in comparison.found]


def _with_new_names(change: Change, value: Json, found: list[Finding]) -> Json:
    """Apply a change unless it is a `Convert`, so that each field is compared with its successor."""
    step = change.migration._step
    with suppress(ValueError):  # it needs the result of an earlier `Convert`, whose comparison then includes it
        for retag in change.retags:
            retag.apply(value)
        if not isinstance(change.migration, Convert):
            changed = change._replace(retags=()).apply(msgspec.json.decode(msgspec.json.encode(value)))
            renamed = Finding(step.path, Kind.RENAMED, detail=step.new_name)
            parts = taken(value, changed, step.new_name)
            found += (renamed if step.new_name else Finding(step.path, Kind.DROPPED, each) for each in parts)
            return changed
    return value


@cache
def _converts_secret(migration: object) -> bool:
    """Return True if a function takes or returns a secret, so that a value without the mark may be one too."""
    codecs = migration._codecs if isinstance(migration, Convert) else ()
    return any(_is_secret(each.annotation) for codec in codecs for _, each in shapes.types_in(codec.type))


def _is_secret(annotation: object) -> bool:
    return hasattr(annotation, "get_secret_value") or any(map(_is_secret, typing.get_args(annotation)))


def _may_be_secret(field: Field, changes: Sequence[Change], path: str) -> bool:
    """Return True if a path overlaps that of a function which converts a secret. In a recursive type, any may."""
    inside = "".join(path.partition(".")[1:])
    return bool(field.graph.homes) or any(
        shapes.is_within(inside, at) or shapes.is_within(at, inside)
        for change, final in zip(changes, final_paths(changes), strict=True)
        if _converts_secret(change.migration)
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
