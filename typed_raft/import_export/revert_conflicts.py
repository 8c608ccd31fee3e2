"""The conflicts of `--revert`: the keys and libraries that it would change, and that were written after the undo.

Such a key has neither the value that the undo gave it, nor the earlier one, which an interrupted revert leaves.

They are looked for before the first write, and again under `WATCH` before each transaction. By then the revert has
begun, so it leaves such a key or its object as it is, and goes on.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain, groupby, islice
from operator import itemgetter
from typing import Final, TypeAlias

from kvstore.commands.scripting import libraries
from kvstore.rdb.model import Key, UnsupportedError
from protocol.net.errors import ClusterError
from typed_raft.import_export import comparison
from typed_raft.import_export.errors import describe_key, quoted
from typed_raft.import_export.later_writes import WrittenKeys
from typed_raft.import_export.library_plan import LibraryPlan
from typed_raft.import_export.object_keys import ObjectKeys
from typed_raft.import_export.parts import ITEMS_MAX, Batch, LargeKey, Splitter
from typed_raft.import_export.stored_input import StoredInput
from typed_raft.import_export.target import Command, Target, check_replies
from typed_raft.import_export.writing import STAGING_SUFFIX

_Name: TypeAlias = tuple[int, str]

_SUBJECT: Final = "the search for later writes"


class RevertConflicts:
    """Compares the cluster with the data before and after an undo. Raises RefusedError or BackupError."""

    def __init__(self, target: Target, before: StoredInput, after: StoredInput, written: WrittenKeys) -> None:
        self._target: Final = target
        self._before: Final = before
        self._after: Final = after
        self._written: Final = written
        self._object_keys: Final = ObjectKeys(target)

    def find(self) -> Iterator[str]:
        """Yield a phrase that names each conflict."""
        objects = self._object_keys
        objects.scan({owner for each in self._written.keys() if (owner := objects.owner_of(*each))})  # noqa: SIM118 - no dict
        of_objects = ((owner.db, name) for owner, names in sorted(objects.existing.items()) for name in names)
        changed = WrittenKeys()
        for each in self._differing_among(self._after, chain(self._written.keys(), of_objects), self._is_reverted):
            changed.add(*each)
        for each in self._differing_among(self._before, changed.keys(), changed.has):
            yield describe_key(*each)
        cluster = LibraryPlan(self._target)
        states = [
            {each.name: each.code for each in libraries.decode_all(source.export.functions())}
            for source in (self._before, self._after)
        ]
        for name in sorted(self._written.libraries):
            if all(cluster.code_of(name) != codes.get(name) for codes in states):
                yield f"library {quoted(name)}"

    def watch(self, db: int, names: Collection[str]) -> set[str]:
        """Watch keys, within an attempt of `Target.retry`, and return their conflicts. With any, nothing is watched."""
        check_replies(self._target.ask_once([("WATCH", *names)]), _SUBJECT)
        changed = [name for name in names if self._is_reverted(db, name)]
        for source in (self._after, self._before):
            keys = filter(None, (source.export.key(db, name) for name in changed))
            changed = [name for _, name in self._differing(source, keys, ((db, name) for name in changed))]
        if changed:
            self._target.ask_once([("UNWATCH",)])
        return set(changed)

    def write(self, db: int, commands: Mapping[str, Command]) -> list[str]:
        """Execute the command for each of these keys, except for the conflicts, which are returned."""
        if not commands:
            return []
        conflicts: set[str] = set()
        subject = describe_key(db, next(iter(commands))) + (" or one after it" if len(commands) > 1 else "")

        def attempt() -> bool:
            nonlocal conflicts
            if conflicts := self.watch(db, commands):
                return False
            check_replies(replies := self._target.ask_once([("MULTI",), *commands.values(), ("EXEC",)]), subject)
            if replies[-1] is None and len(commands) == 1:
                raise ClusterError(f"Another client keeps changing the {subject}.")
            return replies[-1] is not None

        if self._target.retry(db, attempt):
            return []
        rest = [(name, command) for name, command in commands.items() if name not in conflicts]
        halves = rest[: len(rest) // 2], rest[len(rest) // 2 :]  # so that busy keys block no others
        return sorted(conflicts) + [name for half in halves for name in self.write(db, dict(half))]

    def _is_reverted(self, db: int, name: str) -> bool:
        if name.endswith(STAGING_SUFFIX) or self._before.is_ephemeral(db, name) or self._before.is_lock_key(db, name):
            return False
        is_of_object = self._object_keys.owner_of(db, name) is not None
        return self._written.selects(db, name) if is_of_object else self._written.has(db, name)

    def _differing_among(
        self, source: StoredInput, names: Iterable[_Name], selects: Callable[[int, str], bool]
    ) -> Iterator[_Name]:
        """Yield the selected keys that are not as in `source`. Of those that it lacks, only `names` are looked for."""
        keys = (each for each in source.contents() if isinstance(each, Key) and selects(each.db, each.name))
        return self._differing(source, keys, (each for each in names if selects(*each)))

    def _differing(self, source: StoredInput, keys: Iterable[Key], names: Iterable[_Name]) -> Iterator[_Name]:
        """Yield those `keys` of `source` that differ in the cluster, and the `names` that only the cluster has."""
        target, now_ms = self._target, self._target.now_ms()
        for part in Splitter(now_ms, lambda *_: None).parts(keys):
            if isinstance(part, Batch):
                yield from ((key.db, key.name) for key in comparison.differing(target, part))
            elif isinstance(part, LargeKey):
                with suppress(UnsupportedError):  # the revert leaves it out
                    if comparison.differs(target, part):
                        yield part.key.db, part.key.name
        absent = (each for each in names if not source.export.is_live(*each, now_ms))
        for db, group in groupby(absent, itemgetter(0)):
            while some := list(islice(group, ITEMS_MAX)):
                replies = target.ask(db, [("EXISTS", name) for _, name in some])
                check_replies(replies, _SUBJECT)
                yield from (each for each, reply in zip(some, replies, strict=True) if reply)
