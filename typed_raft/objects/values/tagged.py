"""The check of a tagged Struct from before its union. Shapes lack its tag: only a value shows its class."""

from collections import defaultdict
from collections.abc import Iterable, Sequence, Set
from typing import NamedTuple

import msgspec

from typed_raft.objects.values import shapes
from typed_raft.objects.values.graphs import Graph, Shape
from typed_raft.objects.values.json_types import JsonType, Record


class TagConflict(NamedTuple):
    """Why the class at `path` would misread a record from before its union, if that record has its tag."""

    path: str
    problem: str
    needs_stamp: bool
    """True if the union's own values must be told from the older ones by their stamp."""
    texts: Sequence[bytes]
    """Parts of the JSON of each such record: its tag, and the name of the field that is `gone`."""
    gone: str = ""
    new: Set[str] = frozenset()
    """The paths of a field that may have been renamed, and of its possible names. Empty if a type has changed."""


def tag_conflicts(stored: Shape, graph: Graph, types: Iterable[tuple[str, JsonType]], field: str) -> list[TagConflict]:
    """Compare each stored record that has become a union with each tagged class among the current `types`."""
    found, current = [], graph.shape
    for path, each in types:
        union = path.rpartition(".")[0]
        if not (path.endswith(">") and isinstance(each, Record) and each.tag and "record" in stored.get(union, ())):
            continue
        moved = shapes.part_of(stored, union, path) | {path: ["record"]}
        before = {at: kinds for at, kinds in moved.items() if not at.startswith(f"{path}.<")}
        is_apart, tag = "variant" not in stored[union], _text(str(*each.tag.values()))
        remedy = f": add Convert({field + union!r}, function) to the migrations"
        remedy += "" if is_apart else ", with a function that takes each class of the union, and both names"
        kept = {at: kinds for at, kinds in before.items() if at in current}
        if is_apart and (problem := shapes.conflict(kept, current, field)):
            found.append(TagConflict(path, problem.partition(": add")[0] + remedy, True, [tag]))
        # If some class has all the stored fields, it is most likely the stored one, and nothing has changed.
        fields = (older := Graph(before)).fields(path)
        needs_stamp = is_apart and not any(fields <= own for own in graph.classes(union).values())
        for at in (at for at in kept if older.is_record(at) and graph.is_record(at)):
            old, now = older.fields(at), graph.fields(at)
            for gone in sorted(old - now) if now - old else ():
                problem = shapes.possible_rename(f"{field}{at}.{gone}", min(now - old)).partition(": add")[0] + remedy
                new = {f"{at}.{name}" for name in now - old}
                found.append(TagConflict(path, problem, needs_stamp, [tag, _text(gone)], f"{at}.{gone}", new))
    return found


def tag_problem(conflicts: Iterable[TagConflict], encoded: bytes, current: Graph, prefix: str = "") -> str:
    """Return the problem of a conflict that the JSON at the path `prefix` has; else ''."""
    by_path = defaultdict[str, list[TagConflict]](list)
    for conflict in conflicts:
        if all(each in encoded for each in conflict.texts):
            by_path[conflict.path].append(conflict)
    for path, part in current.parts(msgspec.json.decode(encoded), prefix) if by_path else ():
        text = msgspec.json.encode(part) if path in by_path else b""
        for conflict in by_path.get(path, ()):
            if not conflict.gone:
                return conflict.problem
            if conflict.texts[-1] in text:
                paths = {at for at, _ in Graph({**current.shape, conflict.gone: ["any"]}).parts(part, path)}
                if conflict.gone in paths and not conflict.new <= paths:
                    return conflict.problem
    return ""


def _text(name: str) -> bytes:
    return msgspec.json.encode(name)[1:-1]
