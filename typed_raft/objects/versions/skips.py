"""The records that a `Convert` skips, because they lack its field and it does not state the former default.

A node reads them with the class's present default, which may be right. A rehearsal asks the author.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final, NamedTuple

from typed_raft.objects.versions.migrations import Convert


class Skip(NamedTuple):
    """The `Convert` with a `number` and a `path` has skipped a record."""

    number: int
    path: str
    advice: str


_skips: Final = ContextVar[set[Skip] | None]("skips", default=None)


@contextmanager
def noting_skips() -> Iterator[set[Skip]]:
    """Collect the skips of all conversions in the block."""
    token = _skips.set(found := set[Skip]())
    try:
        yield found
    finally:
        _skips.reset(token)


def note_skip(number: int, migration: Convert, field: str) -> None:
    """Note a record that lacks `field`, which is the converted field or a record on the way to it."""
    if (found := _skips.get()) is not None:
        remedy = (
            "run migrate_object() with the deployed code first, which stores the default. A pending timer with such a "
            "record must run before the deployment"
        )
        if field == migration._segments[-1]:
            remedy = "add former_default=VALUE to that Convert, with the default that the field had before it"
        path = migration._written  # for a timer, the migration has been moved to an argument
        advice = f"Convert({path!r}) skips records that were stored without the field {field}: {remedy}."
        found.add(Skip(number, path, advice))
