"""The secrets in a trial that lack the mark of one: only a type shows them."""

import typing
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from traceback import walk_tb
from types import CodeType

from typed_raft.objects.rehearsal.effects import Finding
from typed_raft.objects.rehearsal.refusals import chain_of
from typed_raft.objects.values import shapes
from typed_raft.objects.values.codec import Codec
from typed_raft.objects.values.json_types import EACH
from typed_raft.objects.versions.changes import Change
from typed_raft.objects.versions.migrations import Convert, Migration
from typed_raft.objects.versions.schema import Schema


def marking_secrets(
    found: Iterable[Finding], codec: Codec, changes: Sequence[Change], *, in_map: bool
) -> Iterable[Finding]:
    """Mark the findings at a declared secret, and all if a function handles one, since it may have copied that."""
    paths = [""] if any(_handles_secret(each.migration) for each in changes) else _secrets_in(codec, in_map=in_map)
    return (each._replace(is_secret=_overlaps(each.path, paths)) for each in found) if paths else found


def without_secrets(text: str, error: BaseException | None, schema: Schema) -> str:
    """Return the message of a refusal without the text of each exception from a function that handles a secret."""
    for each in chain_of(error) if (functions := _functions_of(schema)) else ():
        places = (
            f"{it.f_code.co_name}, line {line}" for it, line in walk_tb(each.__traceback__) if it.f_code in functions
        )
        if (place := next(places, "")) and str(each):
            text = text.replace(f": {each}", f" in {place} (the message is left out, since it may quote a secret)")
    return text


def _overlaps(path: str, paths: Iterable[str]) -> bool:
    inside = "".join(path.partition(".")[1:])
    return any(shapes.is_within(inside, at) or shapes.is_within(at, inside) for at in paths)


@cache
def _secrets_in(codec: Codec, *, in_map: bool = False) -> list[str]:
    return [at for at, each in shapes.types_in(codec.type, f".{EACH}" * in_map) if _is_secret(each.annotation)]


def _is_secret(annotation: object) -> bool:
    return hasattr(annotation, "get_secret_value") or any(map(_is_secret, typing.get_args(annotation)))


def _handles_secret(migration: Migration) -> bool:
    return isinstance(migration, Convert) and any(map(_secrets_in, migration._codecs))


@cache
def _functions_of(schema: Schema) -> set[CodeType]:
    return {each._function.__code__ for each in _conversions_of(schema) if _handles_secret(each)}


def _conversions_of(schema: Schema) -> Iterator[Convert]:
    for field in schema.fields.values():
        yield from (each.migration for each in field.changes if isinstance(each.migration, Convert))
    for listed in schema.affects.values():
        for converters in listed.values():
            yield from converters.values()
