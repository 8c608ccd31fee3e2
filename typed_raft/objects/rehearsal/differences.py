"""The differences between two forms of one value's JSON, by the paths that migrations use."""

from itertools import starmap
from typing import Final

import msgspec

from typed_raft.objects.rehearsal.effects import ABSENT, Finding, Kind
from typed_raft.objects.values.graphs import Graph
from typed_raft.objects.values.json_types import EACH, KEY, TYPE_KEY, UNSET_KEY
from typed_raft.objects.values.unknown import Json
from util.secret_values import SECRET_KEY

_CONTAINERS: Final = (dict, list)
_MARKS: Final = frozenset({TYPE_KEY, UNSET_KEY})


class Comparison:
    """The comparison of a value `before` its conversions with what a method gets `after` them, whose type is `graph`.

    The JSON `between` them, which the migrations have left, tells their work from that of the reader.
    """

    def __init__(self, name: str, graph: Graph) -> None:
        self.found: Final[list[Finding]] = []
        self._name: Final = name
        self._graph: Final = graph

    def compare(self, path: str, before: Json, between: Json, after: Json) -> None:
        """Find the differences at a path and below it."""
        if _is_same(before, after):
            return
        if before is ABSENT:
            kind = Kind.FILLED if between is ABSENT else Kind.CONVERTED
        elif after is ABSENT:
            kind = Kind.DROPPED if between is ABSENT else Kind.HIDDEN
        elif type(before) is type(after) and self._compare_parts(path, before, between, after):
            return
        else:
            kind = Kind.CONVERTED
        self.found.append(Finding(self._name + path, kind, before, after))

    def _compare_parts(self, path: str, before: Json, between: Json, after: Json) -> bool:
        """Compare two values part by part. Return False if their parts do not correspond."""
        if not isinstance(after, _CONTAINERS) or (path := self._graph.home_of(after, path)) not in self._graph.shape:
            return False
        between = between if type(between) is type(after) else after
        if isinstance(after, list):
            return self._compare_arrays(path, before, between, after)
        if SECRET_KEY in before:  # its text would lose the mark
            return False
        if f"{path}.{KEY}" in self._graph.shape:
            self._compare_dicts(path, before, between, after)
            return True
        return self._compare_records(path, before, between, after)

    def _compare_records(self, path: str, before: Json, between: Json, after: Json) -> bool:
        graph = self._graph
        if "variant" in graph.shape[path]:
            path = graph.home_of(after, f"{path}.{graph.class_of(after, path)}")
        if not graph.is_record(path) or before.get(TYPE_KEY, tag := after.get(TYPE_KEY)) != (
            tag or before.get(TYPE_KEY)
        ):
            return False
        for key in before | after:
            old, new = before.get(key, ABSENT), after.get(key, ABSENT)
            if (old != new or type(old) is not type(new) or type(old) in _CONTAINERS) and key not in _MARKS:
                self.compare(f"{path}.{key}", old, between.get(key, ABSENT), new)
        return True

    def _compare_dicts(self, path: str, before: Json, between: Json, after: Json) -> None:
        if len(before) == len(between) == len(after) and before.keys() != after.keys():  # new keys keep their order
            for old, middle, new in zip(before, between, after, strict=True):
                self.compare(f"{path}.{KEY}", old, middle, new)
                self.compare(f"{path}.{EACH}", before[old], between[middle], after[new])
        else:
            for key in before | after:
                self.compare(
                    f"{path}.{EACH}", before.get(key, ABSENT), between.get(key, ABSENT), after.get(key, ABSENT)
                )

    def _compare_arrays(self, path: str, before: Json, between: Json, after: Json) -> bool:
        if "set" in self._graph.shape[path] or "any" in self._graph.shape[path]:  # the order may be arbitrary
            if _unordered(before) == _unordered(after):
                return "set" in self._graph.shape[path] or before == between
            if "set" in self._graph.shape[path]:
                if _unordered(before) != _unordered(between):
                    return False
                before, between, after = (sorted(each, key=_leaves) for each in (before, between, after))
        is_list = f"{path}.{EACH}" in self._graph.shape
        names = {} if is_list else self._graph.positions(path)
        if len(before) != len(after) if is_list else not names:
            return False
        for index in range(max(len(before), len(after))):
            old, middle, new = (each[index] if index < len(each) else ABSENT for each in (before, between, after))
            self.compare(f"{path}.{EACH if is_list else names.get(index, index)}", old, middle, new)
        return True


def _is_same(one: Json, other: Json) -> bool:
    """Return True for equal JSON. Unlike in Python, `true` is not 1."""
    if one != other:
        return False
    if not isinstance(one, _CONTAINERS):
        return isinstance(one, bool) == isinstance(other, bool)
    if msgspec.json.encode(one) == msgspec.json.encode(other):
        return True
    pairs = ((each, other[key]) for key, each in one.items()) if isinstance(one, dict) else zip(one, other, strict=True)
    return all(starmap(_is_same, pairs))


def _unordered(part: Json) -> str:
    """Return a text that is equal for JSON which differs only in its order."""
    if isinstance(part, dict):
        return repr(sorted((key, _unordered(each)) for key, each in part.items() if key not in _MARKS))
    return f"[{','.join(sorted(map(_unordered, part)))}]" if isinstance(part, list) else repr(part)


def _leaves(part: Json) -> list[str]:
    """Return a key that keeps the order of records when each gains or loses a last field."""
    if isinstance(part, dict | list):
        return [leaf for each in (part.values() if isinstance(part, dict) else part) for leaf in _leaves(each)]
    return [repr(part)]
