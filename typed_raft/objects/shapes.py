"""The shape of a type, which an object records to notice when a changed class would misread or hide its data.

A shape lists the kinds of type at each path inside a value, as in `{"": ["list"], ".*": ["int", "null"]}`.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, TypeAlias

from typed_raft.objects.json_types import JsonType, Union, json_class

Shape: TypeAlias = dict[str, list[str]]

_POSITION: Final = "="
"""The prefix of an entry that is no kind, but the value of an Enum's member or the index of a NamedTuple's field."""

_REPEATS: Final = "$up"
"""The mark of a recursive type: `.children.*.$up2` says that `.children.*` has the type of the path two steps above."""

_PLAIN_JSON: Final = frozenset({"null", "bool", "int", "float", "str", "list", "dict", "any"})


def shape_of(root: JsonType, prefix: str = "") -> Shape:
    """Return the shape of a type at the path `prefix`. A recursive type ends where it would repeat."""
    found: defaultdict[str, set[str]] = defaultdict(set)

    def add(each: JsonType, path: str, outer: dict[JsonType, str]) -> None:
        if isinstance(each, Union):
            tags = {record: tag for tag, record in each.variants.items()}
            for member in each.children.values():
                found[path].update(["variant"] if member in tags else [])
                add(member, f"{path}.<{tags[member]}>" if member in tags else path, outer)
            return
        found[path].add(each.kind)
        if each in outer:
            found[f"{path}.{_REPEATS}{path.count('.') - outer[each].count('.')}"].add("any")
        else:
            for name, position in each.positions.items():
                found[f"{path}.{name}"].add(f"{_POSITION}{position!r}")
            for name, child in each.children.items():
                add(child, f"{path}.{name}", outer | {each: path})

    add(root, prefix, {})
    return {path: sorted(kinds) for path, kinds in found.items()}


def loops_in(shape: Shape) -> Iterator[tuple[list[str], list[str]]]:
    """Yield the path of each recursive type, with the path from there to its repetition."""
    for path in shape:
        *segments, last = path.split(".")
        if last.startswith(_REPEATS):
            start = len(segments) - int(last.removeprefix(_REPEATS))
            yield segments[1:start], segments[start:]


def merged(first: Shape, second: Shape) -> Shape:
    """Return the shape of values that have either shape."""
    return {path: sorted({*first.get(path, ()), *second.get(path, ())}) for path in first | second}


def is_within(path: str, prefix: str) -> bool:
    """Return True if `path` is `prefix` or lies below it."""
    return path == prefix or path.startswith(f"{prefix}.")


def part_of(shape: Shape, prefix: str, moved_to: str | None = None) -> Shape:
    """Return the paths at and below `prefix`, optionally under another prefix."""
    new = prefix if moved_to is None else moved_to
    return {new + path.removeprefix(prefix): kinds for path, kinds in shape.items() if is_within(path, prefix)}


def without(shape: Shape, prefix: str) -> Shape:
    """Return the shape without the paths at and below `prefix`."""
    return {path: kinds for path, kinds in shape.items() if not is_within(path, prefix)}


def accepts(kinds: list[str], stored_class: str) -> bool:
    """Return True if one of the kinds may decode a class of JSON value."""
    classes = {json_class(each) for each in kinds if not each.startswith(_POSITION)}
    return bool(classes & {stored_class, "any"}) or (stored_class == "number" and "decimal" in kinds)


def conflict(stored: Shape, current: Shape, field: str, *, of_keys: bool = False) -> str:
    """Describe why values of the `stored` shape would be misread or partly hidden, with the remedy; else return ''.

    A value that `current` cannot decode at all is no conflict, because reading it fails. With `of_keys` it is one,
    because such a key would just not be found.
    """
    return next(_conflicts(stored, current, field, of_keys=of_keys), "")


def _conflicts(stored: Shape, current: Shape, field: str, *, of_keys: bool) -> Iterator[str]:
    for path, kinds in current.items():
        for old in stored.get(path, ()):
            if old not in kinds and _is_misread(old, kinds, of_keys=of_keys):
                if old.startswith(_POSITION):
                    change = f"{field}{path} was stored as {old[1:]} and is now {min(kinds, key=_is_kind)[1:]}"
                    path = path.rpartition(".")[0]  # noqa: PLW2901  # the Enum or NamedTuple is what changes
                else:
                    change = f"{field}{path} was stored as {old} and is now {' | '.join(filter(_is_kind, kinds))}"
                yield change if of_keys else f"{change}: add Convert({field + path!r}, function) to the migrations"
        if "record" in kinds and "record" in stored.get(path, ()):
            before, now = _fields(stored, path), _fields(current, path)
            if (gone := before - now) and (new := now - before):
                yield possible_rename(f"{field}{path}.{min(gone)}", min(new))


def possible_rename(gone: str, new: str) -> str:
    """Describe a field that has left its class while another has appeared."""
    return (
        f"{gone} is stored but no longer declared, and {new} is new: add Rename({gone!r}, {new!r}) or "
        f"Remove({gone!r}) to the migrations"
    )


def _is_kind(entry: str) -> bool:
    return not entry.startswith(_POSITION)


def _is_misread(old: str, kinds: list[str], *, of_keys: bool) -> bool:
    if not _is_kind(old):
        return not all(map(_is_kind, kinds))
    if old == "any" or ("any" in kinds and old in _PLAIN_JSON):
        return False
    if (old, *filter(lambda each: json_class(each) == json_class(old), kinds)) in {
        ("set", "list"),
        ("record", "variant"),
    }:
        return False
    return of_keys or accepts(kinds, json_class(old))


def _fields(shape: Shape, path: str) -> set[str]:
    names = (each.removeprefix(f"{path}.") for each in shape if each.startswith(f"{path}."))
    return {
        name
        for name in names
        if "." not in name and name[0] not in "*$<" and any(map(_is_kind, shape[f"{path}.{name}"]))
    }
