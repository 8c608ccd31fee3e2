"""The objects that an undo leaves because they did not exist then. They keep what restored objects have sent them."""

from collections import defaultdict
from collections.abc import Collection
from typing import Final

from protocol.objects import KEY_PREFIX, object_of
from typed_raft.import_export.errors import describe_object, quoted
from typed_raft.import_export.object_keys import ObjectKeys, class_of
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.scope import Scope
from typed_raft.import_export.target import Target
from typed_raft.import_export.writing import STAGING_SUFFIX

_NAMED_MAX: Final = 3
_ADVICE: Final = (
    "These objects keep the effects of calls from restored objects. "
    "Check each, and correct it with a command or delete_object()."
)


def find_later(target: Target, scope: Scope, keys: ObjectKeys, restored: Collection[ObjectName]) -> set[ObjectName]:
    """Return the objects that only the cluster has, of the `restored` objects' classes or selected by `--match`."""
    stored = scope.stored
    assert stored is not None
    classes, found = {(each.db, class_of(each.key)) for each in restored}, set[ObjectName]()
    for db in sorted({db for db, _ in classes}):
        for name in target.scan(db, f"{KEY_PREFIX}*", "the search for later objects"):
            key = object_of(name)
            if not (key and ((db, class_of(key)) in classes or scope.matches(name))) or name.endswith(STAGING_SUFFIX):
                continue
            if (db, key) not in restored and not stored.has(db, name):  # a class may have millions of older objects
                found.add(ObjectName(db, key))
    return {each for each in found if not stored.object_names(*each) and keys.owner_of(*each)}


def describe_later(objects: Collection[ObjectName]) -> list[str]:
    """Return a line for each class with later objects, and the advice."""
    by_class = defaultdict[tuple[int, str], list[ObjectName]](list)
    for each in sorted(objects):
        by_class[each.db, class_of(each.key)].append(each)
    lines = []
    for (_, name), found in by_class.items():
        named = ", ".join(describe_object(*each).removeprefix("object ") for each in found[:_NAMED_MAX])
        rest = ", ..." if len(found) > _NAMED_MAX else ""
        lines.append(f"Later objects of the class {quoted(name)}, which stay: {len(found):,} ({named}{rest}).")
    return [*lines, _ADVICE] if lines else []
