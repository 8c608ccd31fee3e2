"""The entries that a Map's key may hide after an Enum or a Literal has lost one value and gained another.

That may be a new spelling of the same member. So a lookup with a gained value that finds nothing also looks for the
same key with each lost value, and is refused if that exists. No other lookup can hide an entry.

In a `SortedMap`, and after other changes of the key type, one old key refuses all but `clear()`. A map with over
100,000 keys is then refused until `migrate_object()` has checked them.
"""

import ast
import typing
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import product
from typing import Final

from typed_raft.objects.values import shapes
from typed_raft.objects.values.graphs import POSITION, Graph, Shape
from typed_raft.objects.values.json_types import KEY, JsonType
from typed_raft.objects.values.sort_keys import sort_key
from typed_raft.objects.values.unknown import Json

LITERAL: Final = ".$literal:"
"""The start of the last segment of a path that names a value of a Literal, as an Enum's member is named."""


def literals_of(keys: JsonType) -> Shape:
    """Return the paths for the values of the Literals in a Map's keys."""
    types = ((at, each.annotation) for at, each in shapes.types_in(keys, f".{KEY}"))
    found = (
        (at, it) for at, each in types if typing.get_origin(each) is typing.Literal for it in typing.get_args(each)
    )
    return {at + LITERAL + repr(value).encode().hex(): [f"{POSITION}{value!r}"] for at, value in found}


def literal_paths(shape: Shape) -> set[str]:
    """Return the paths of the Literals whose values a shape names."""
    return {each.partition(LITERAL)[0] for each in shape if LITERAL in each}


class FormerKeys:
    """The values that the keys of the `current` shape have lost since some `former` ones. False if there are none."""

    def __init__(self, former: Iterable[Shape], current: Shape) -> None:
        self._graph: Final = Graph(current)
        self._lost: Final = defaultdict[tuple[str, object], set[object]](set)
        """The lost values, by the path of their Enum and a value that it has gained."""
        for shape in former:
            now = _members(current)
            for path, before in _members(shape).items():
                for gained in now[path] - before if before - now[path] else ():
                    self._lost[path, gained] |= before - now[path]

    def __bool__(self) -> bool:
        return bool(self._lost)

    def spellings(self, key: Json, path: str = f".{KEY}") -> list[Json]:
        """Return the parsed JSON of a key, and then each form that it may have had."""
        if not isinstance(key, list):
            return [key, *sorted(self._lost.get((path, key), ()), key=repr)]
        names = self._graph.positions(path)
        parts = (self.spellings(each, f"{path}.{names.get(index, '*')}") for index, each in enumerate(key))
        return [list(each) for each in product(*parts)]

    def prefixes(self, low: str, high: str) -> Iterator[str]:
        """Yield the starts of the sort keys that those in a range may have had, where a bound decides on the Enum.

        Such a key begins as a bound does, up to a gained value. The sort key's first character shows where one can be.
        """
        for (_, gained), lost in self._lost.items():
            part = sort_key(gained)
            starts = {bound[:at] for bound in (low, high) for at, each in enumerate(bound) if each == part[0]}
            for start in sorted(starts):
                if low[: len(start + part)] <= start + part <= high:
                    yield from (start + sort_key(each) for each in sorted(lost, key=repr))


def _members(shape: Shape) -> defaultdict[str, set[object]]:
    """Return the values of each Enum or Literal in the keys, by its path."""
    found = defaultdict[str, set[object]](set)
    for path, entries in shapes.part_of(shape, f".{KEY}").items():
        enum = path.rpartition(".")[0]
        if LITERAL in path or any(kind.endswith("enum") for kind in shape.get(enum, ())):
            with suppress(ValueError, SyntaxError, TypeError):  # only plain values can be decoded as keys
                found[enum].update(ast.literal_eval(each[1:]) for each in entries)
    return found
