"""The plan of a deployment: what happens to the stored values, counted by path."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, NamedTuple

import msgspec

from typed_raft.objects.values.unknown import Json
from util.latin1 import to_text
from util.secret_values import MASK, SECRET_KEY

ABSENT: Final = object()
"""The stand-in for a part that some JSON lacks."""

_EFFECTS_MAX: Final = 1000
"""Maximum number of lines for one field, after which further paths count for the field itself. Keys may be data."""
_EXAMPLE_MAX: Final = 200


class Kind(StrEnum):
    """The things that can happen to a value."""

    CONVERTED = "converted"
    DROPPED = "dropped"
    FILLED = "filled"
    """It is not stored, so it gets its default."""
    HIDDEN = "hidden"
    """It stays stored, but the class does not declare it."""
    RENAMED = "renamed"
    MOVED = "moved"
    """It moves from a dict to a Map."""
    INVALID = "invalid"
    """It violates a constraint, and stays usable."""
    SLOW = "slow"


class Finding(NamedTuple):
    """An effect on one part of one value, or on `times` of them. `path` starts with the name of a field."""

    path: str
    kind: Kind
    before: Json = ABSENT
    after: Json = ABSENT
    detail: str = ""
    """The new name, or the message of the violation."""
    is_secret: bool = False
    """True if the values must be masked even if neither has the mark of a secret."""
    times: int = 1


@dataclass
class Effect:
    """The findings of one kind at one place. The first is the example, from the object `key` and a Map's `entry`."""

    place: str
    kind: Kind
    unit: str
    """'value', or 'timer' for a part of a timer's arguments."""
    detail: str
    key: str
    entry: str | None
    before: str | None
    after: str | None
    """The start of the example's JSON, or a mask; None where there is no value."""
    count: int = 0


class Effects:
    """The effects so far, by their places."""

    def __init__(self) -> None:
        self._found: Final[dict[tuple[str, Kind], Effect]] = {}
        self._lines: Final = Counter[str]()

    def __iter__(self) -> Iterator[Effect]:
        return (self._found[each] for each in sorted(self._found))

    def add(self, label: str, key: str, entry: str | None, unit: str, found: Finding) -> None:
        """Count a finding in an object of the class `label`. `key` and `entry` are Latin-1 text."""
        place = f"{label}.{found.path}"
        if (place, found.kind) not in self._found:
            self._lines[field := f"{label}.{found.path.partition('.')[0]}"] += 1
            place = place if self._lines[field] <= _EFFECTS_MAX else field
        if (effect := self._found.get((place, found.kind))) is None:
            example = to_text(key), entry and to_text(entry), *_shown(found)
            effect = Effect(place, found.kind, unit, found.detail, *example)
            self._found[place, found.kind] = effect
        effect.count += found.times


def _shown(found: Finding) -> tuple[str | None, str | None]:
    texts = [None if each is ABSENT else msgspec.json.encode(each) for each in (found.before, found.after)]
    is_secret = found.is_secret or any(SECRET_KEY.encode() in each for each in texts if each)
    before, after = (each and (MASK if is_secret else _start_of(each.decode(errors="replace"))) for each in texts)
    return before or None, after or None


def _start_of(text: str) -> str:
    return text if len(text) <= _EXAMPLE_MAX else f"{text[:_EXAMPLE_MAX]}..."
