"""The errors of a trial, grouped by their type and place.

A value that cannot be replaced does no harm if no method replaces it, and a skipped record may have the right default.
Only the author knows. So these are mere warnings if the change that causes them has been deployed before. One object
can show that for its whole class, since the others may not have been written since.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from enum import StrEnum
from traceback import walk_tb
from typing import Final, TypeAlias

from typed_raft.objects.versions.schema_record import Past

_KINDS_MAX: Final = 20
"""Maximum number of refusals that are listed for one field or method. The last one also counts all further kinds."""

Cause: TypeAlias = int | tuple[str, str] | None
"""The number of a migration; or the slot of a changed field, with a path that its records have lost or ''.

None stands for a problem that is never a mere warning.
"""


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
    causes: set[Cause] = field(default_factory=set)
    is_warning: bool = False


class Refusals:
    """The refusals so far, by their places."""

    def __init__(self) -> None:
        self._found: Final[dict[str, dict[object, Refusal]]] = {}
        self._deployed: Final = defaultdict[str, set[Cause]](set)
        """The changes that each class has had before this deployment."""
        self._unchanged: Final = set[str]()
        """The classes that have been deployed with their present fields and migrations."""

    def __iter__(self) -> Iterator[Refusal]:
        found = (each for place in sorted(self._found) for each in self._found[place].values())
        return (replace(each, is_warning=self._is_warning(each)) for each in found)

    def _is_warning(self, refusal: Refusal) -> bool:
        label = refusal.place.partition(".")[0]
        new = refusal.causes - self._deployed[label]
        return all(isinstance(each, tuple) and label in self._unchanged for each in new)

    def note_past(self, label: str, past: Past) -> None:
        """Take what one object shows about the earlier deployments of its class."""
        self._deployed[label].update(range(1, past.migrations + 1), past.deleted)
        if past.has_class:
            self._unchanged.add(label)

    def add(self, first: Refusal, error: BaseException | None = None, causes: Iterable[Cause] = (None,)) -> None:
        """Count a refusal with those whose `error` has the same origin, or list it as the `first` of a new kind."""
        found, kind = self._found.setdefault(first.place, {}), (first.unit, first.reason, *_origin_of(error))
        if len(found) < _KINDS_MAX:
            found.setdefault(kind, first)
        listed = found.get(kind) or next(reversed(found.values()))
        listed.count += 1
        listed.causes.update(causes)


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
