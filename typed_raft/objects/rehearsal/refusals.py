"""The errors of a trial, grouped by their type and place."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from traceback import walk_tb
from typing import Final

_KINDS_MAX: Final = 20
"""Maximum number of refusals that are listed for one field or method. The last one also counts all further kinds."""


class Reason(StrEnum):
    """The part of the trial that has failed."""

    READ = "read"
    REPLACE = "replace"
    DEFAULT = "default"
    """A `Convert` that states no former default would skip a record. A node accepts that."""


@dataclass
class Refusal:
    """The errors with one cause. `example` is the first of them, with its advice, and is from the object `key`."""

    place: str
    unit: str
    reason: Reason
    key: str
    example: str
    count: int = 0


class Refusals:
    """The refusals so far, by their places."""

    def __init__(self) -> None:
        self._found: Final[dict[str, dict[object, Refusal]]] = {}

    def __iter__(self) -> Iterator[Refusal]:
        return (each for place in sorted(self._found) for each in self._found[place].values())

    def add(self, first: Refusal, error: BaseException | None = None) -> None:
        """Count a refusal with those whose `error` has the same origin, or list it as the `first` of a new kind."""
        found, kind = self._found.setdefault(first.place, {}), (first.unit, first.reason, *_origin_of(error))
        if len(found) < _KINDS_MAX:
            found.setdefault(kind, first)
        found.get(kind, next(reversed(found.values()))).count += 1


def _origin_of(error: BaseException | None) -> Iterator[object]:
    """Yield the type of an error and of each one behind it, with the line that raised it and those of other code.

    Our own further lines are left out, because they depend on the way through the value.
    """
    for link in chain_of(error):
        lines = [(frame.f_globals.get("__name__", ""), line) for frame, line in walk_tb(link.__traceback__)]
        others = (each for each in lines if not each[0].startswith("typed_raft."))
        yield type(link), frozenset({*others, *lines[-1:]})


def chain_of(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an error, and each one behind it."""
    seen = set[int]()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__
