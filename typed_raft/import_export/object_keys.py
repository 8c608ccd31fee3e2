"""The replicated objects of the cluster that is imported into: which classes it serves, and which keys they have."""

from collections import defaultdict
from collections.abc import Collection
from typing import Final, NamedTuple

import msgspec

from protocol.objects import KEY_PREFIX, KEYS_METHOD, lacks_class, object_of
from typed_raft.import_export.errors import RefusedError, describe_object
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.target import Target
from typed_raft.import_export.writing import STAGING_SUFFIX
from util.latin1 import from_text

_SUFFIXES_MAX: Final = 100
"""Maximum number of key suffixes that are collected from the source for one class."""


class _Class(NamedTuple):
    suffixes: set[str]
    """The endings of the keys that an object is known to be able to have."""
    doubt: str
    """The error that leaves open whether the cluster serves this class; empty if it does."""


class ObjectKeys:
    """Tells objects from keys that are merely named like them, and finds the keys that replacing one must delete."""

    def __init__(self, target: Target) -> None:
        self._target: Final = target
        self._classes: Final[dict[str, _Class | None]] = {}
        self.existing: defaultdict[ObjectName, set[str]] = defaultdict(set)
        """The keys that each object had in the cluster at the last `scan`."""

    def owner_of(self, db: int, key: str) -> ObjectName | None:
        """Return the object of a source's key. A key of a class that the cluster does not serve is an ordinary one."""
        owner = object_of(key) if key.startswith(KEY_PREFIX) else None
        if owner is None:
            return None
        if (name := class_of(owner)) not in self._classes:
            self._classes[name] = self._ask_class(owner)
        if (found := self._classes[name]) is None:
            return None
        if len(found.suffixes) < _SUFFIXES_MAX and not found.doubt and not key.endswith(STAGING_SUFFIX):
            found.suffixes.add(key[len(owner) :])  # the source may have fields that the class lacks
        return ObjectName(db, owner)

    def scan(self, objects: Collection[ObjectName]) -> None:
        """Find the keys that these objects have in the cluster."""
        self.existing = defaultdict(set)
        for db in sorted({each.db for each in objects}):
            for name in self._target.scan(db, f"{KEY_PREFIX}*", "the search for the keys of objects"):
                if (owner := ObjectName(db, object_of(name) or "")) in objects and not name.endswith(STAGING_SUFFIX):
                    self.existing[owner].add(name)

    def surplus(self, owner: ObjectName, names: Collection[str]) -> set[str]:
        """Return the object's keys in the cluster other than `names`. Raises RefusedError if it may be no object."""
        found = self.existing.get(owner, set()).difference(names)
        if found and (doubt := self._class(owner).doubt):
            raise RefusedError(
                f"The cluster has more keys than the source for {describe_object(*owner)}, and cannot confirm that "
                f"they are those of a replicated object: {doubt.removesuffix('.')}."
            )
        return found

    def possible(self, owner: ObjectName, names: Collection[str]) -> list[str]:
        """Return `names` and all other keys that the object may have, even if a method creates one just now."""
        declared = (owner.key + suffix for suffix in self._class(owner).suffixes)
        return sorted({*names, *declared, *self.surplus(owner, names)})

    def _class(self, owner: ObjectName) -> _Class:
        found = self._classes[class_of(owner.key)]
        assert found is not None
        return found

    def _ask_class(self, owner: str) -> _Class | None:
        (reply,) = self._target.ask(0, [("OCALL_RO", owner, KEYS_METHOD)])
        if isinstance(reply, str):
            declared = msgspec.json.decode(reply.encode("latin-1"), type=list[str])
            return _Class(set(map(from_text, declared)), "")
        error = str(reply)
        if error.startswith("ERR unknown command") or lacks_class(error):
            return None
        return _Class(set(), error)


def class_of(owner: str) -> str:
    """Return the name of the class in an object's key."""
    return owner.split(":", 2)[1]
