"""The deletions of `--revert`: of the keys, objects and libraries that an undo has created."""

from collections.abc import Callable, Collection, Iterator
from typing import Final

from typed_raft.import_export.errors import describe_key, quoted
from typed_raft.import_export.library_plan import LibraryPlan
from typed_raft.import_export.memory import MemoryPlan
from typed_raft.import_export.object_keys import ObjectKeys
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.object_writing import ObjectWriter
from typed_raft.import_export.receipts import Receipts
from typed_raft.import_export.revert_conflicts import RevertConflicts
from typed_raft.import_export.scope import Scope
from typed_raft.import_export.summary import Progress
from typed_raft.import_export.target import Target, check_replies

_SUBJECT: Final = "the deletion of keys"


class Removals:
    """The deletions of one import, which has none unless it reverts entries. Raises RefusedError."""

    def __init__(self, target: Target, scope: Scope, object_keys: ObjectKeys, now_ms: int) -> None:
        self._target: Final = target
        self._scope: Final = scope
        self._object_keys: Final = object_keys
        self._now_ms: Final = now_ms
        self._objects: Final[set[ObjectName]] = set()

    def check(self, memory: MemoryPlan, libraries: LibraryPlan, report: Callable[[str], object]) -> int:
        """Report each deletion, note it in the plans, and return the number of keys."""
        stored, count = self._scope.stored, 0
        for name in stored.created_libraries() if stored else ():
            if libraries.code_of(name) is not None:
                libraries.delete(name)
                report(f"delete library {quoted(name)}")
        for db, names in self._existing():
            self._target.check_permissions(db, [(_SUBJECT, ("DEL", *names))])
            memory.delete(sum(memory.current(db, names)))
            count += len(names)
            for name in names:
                report(f"delete {describe_key(db, name)}")
        return count

    @property
    def objects(self) -> Collection[ObjectName]:
        """The objects to be deleted, once `check` has run."""
        return self._objects

    def write(self, receipts: Receipts, progress: Progress, revert: RevertConflicts | None) -> None:
        """Delete the keys, and each object atomically, except for the conflicts that `revert` finds."""
        for db, names in self._ordinary():
            if revert is None:
                check_replies(self._target.ask(db, [("DEL", *names)]), _SUBJECT)
            kept = [] if revert is None else revert.write(db, {name: ("DEL", name) for name in names})
            progress.note_keys(db, len(names), kept)
        self._object_keys.scan(self._objects)
        watch = None if revert is None else revert.watch
        writer = ObjectWriter(
            self._target, self._object_keys, receipts, progress, replaces=True, is_equal=lambda _: False, watch=watch
        )
        for owner in sorted(self._object_keys.existing):
            writer.add(owner, ())
        writer.flush()

    def _existing(self) -> Iterator[tuple[int, list[str]]]:
        for db, names in self._ordinary():
            replies = self._target.ask(db, [("EXISTS", name) for name in names])
            check_replies(replies, _SUBJECT)
            if found := [name for name, reply in zip(names, replies, strict=True) if reply]:
                yield db, found
        self._object_keys.scan(self._objects)
        for owner in sorted(self._object_keys.existing):
            yield owner.db, sorted(self._object_keys.surplus(owner, ()))

    def _ordinary(self) -> Iterator[tuple[int, list[str]]]:
        """Yield the keys of no object, and collect the objects of which the source has nothing."""
        stored = self._scope.stored
        if stored is None:
            return
        for db, names in self._scope.created_keys(self._now_ms):
            ordinary = []
            for name in names:
                if (owner := self._object_keys.owner_of(db, name)) is not None:
                    if not stored.has_live_object(*owner, self._now_ms):
                        self._objects.add(owner)
                elif not stored.is_ephemeral(db, name):
                    ordinary.append(name)
            if ordinary:
                yield db, ordinary
