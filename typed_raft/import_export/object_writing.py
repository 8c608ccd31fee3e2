"""The writes of replicated objects. All keys of an object change in one transaction, so no method sees a mixture."""

from collections.abc import Callable, Collection, Iterable
from itertools import chain
from typing import Final

from kvstore.rdb.model import Key
from protocol.net.errors import ClusterError
from typed_raft.import_export import parts
from typed_raft.import_export.errors import RefusedError, describe_object
from typed_raft.import_export.object_keys import ObjectKeys
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.parts import Batch, LargeKey
from typed_raft.import_export.receipts import Receipts
from typed_raft.import_export.summary import Progress
from typed_raft.import_export.target import Command, Target, check_replies
from typed_raft.import_export.writing import Staging, Watch, set_command


class ObjectWriter:
    """Writes objects, several small ones per transaction. Large keys are staged first. Raises RefusedError."""

    def __init__(
        self,
        target: Target,
        keys: ObjectKeys,
        receipts: Receipts,
        progress: Progress,
        *,
        replaces: bool,
        is_equal: Callable[[ObjectName], bool],
        watch: Watch | None = None,
    ) -> None:
        """Unless `replaces`, an object that exists must be the source's, which `is_equal` decides.

        An object stays as it is if `watch` returns one of its keys.
        """
        self._progress: Final = progress
        self._watch: Final = watch
        self._conflicts: set[str] = set()
        """The keys that `watch` has returned last."""
        self._target: Final = target
        self._keys: Final = keys
        self._receipts: Final = receipts
        self.left_out: Final[dict[ObjectName, bool]] = {}
        """The objects that existed already, each with True if a transaction without a reply may have written it."""
        self._has_lost_reply = False
        self._replaces: Final = replaces
        self._is_equal: Final = is_equal
        self._objects: Final[dict[ObjectName, tuple[list[str], list[Command]]]] = {}
        """For each object of the next transaction, the keys that it may have, and the commands that write it."""
        self._staged: Final[list[Staging]] = []
        self._items = self._bytes = 0

    def add(self, owner: ObjectName, its_parts: Iterable[Batch | LargeKey]) -> None:
        """Stage an object's large keys, and write it now or with the next `flush`."""
        if any(each.db != owner.db for each in list(self._objects)[:1]):
            self.flush()
        names: list[str] = []
        commands: list[Command] = []
        try:
            for number, part in enumerate(its_parts):
                for each in [part] if isinstance(part, LargeKey) else part.keys:
                    names.append(each.key.name if isinstance(each, LargeKey) else each.name)
                    commands += self._prepare(each, is_inline=number == 0 or self._bytes < parts.BYTES_MAX)
        except RefusedError, KeyboardInterrupt:
            self._abandon()
            raise
        self._objects[owner] = (self._keys.possible(owner, names), commands)
        self._items += len(self._objects[owner][0])
        if self._staged or self._items >= parts.ITEMS_MAX or self._bytes >= parts.BYTES_MAX:
            self.flush()

    def flush(self) -> None:
        """Write the objects that are waiting."""
        try:
            while self._objects and not self._swap():
                if self._conflicts:
                    self._leave_out_conflicts()
                else:
                    self._leave_out_existing()
        except RefusedError, KeyboardInterrupt:
            self._abandon()
            raise
        self._progress.objects += len(self._objects)
        self._objects.clear()
        self._staged.clear()
        self._items = self._bytes = 0

    def _prepare(self, key: Key | LargeKey, *, is_inline: bool) -> list[Command]:
        """Return the commands that give a key its value within the transaction."""
        if isinstance(key, Key):
            items = list(key.value.items)
            if is_inline or key.value.type == "string":
                self._items += len(items)
                self._bytes += sum(map(len, chain.from_iterable(items)))
                return [set_command(key, replaces=True)]
            key = LargeKey(key, iter([items] if items else []))
        if not self._staged:  # the earlier objects may free the memory that this one needs
            self.flush()
        staging, name, end = Staging(self._target, key.key), key.key.name, key.key.expires_at_ms
        self._staged.append(staging)
        staging.build(key.chunks)
        return [("RENAME", staging.name, name), *([] if end is None else [("PEXPIREAT", name, str(end))])]

    def _swap(self) -> bool:
        """Execute the transaction. Return False instead if a key exists that must not be replaced."""
        target, first = self._target, next(iter(self._objects))
        subject = describe_object(*first) + (" or one after it" if len(self._objects) > 1 else "")
        names = [name for possible, _ in self._objects.values() for name in possible]
        writes = [command for _, commands in self._objects.values() for command in commands]
        staged = [each.name for each in self._staged]
        was_sent = False

        def watch(keys: Collection[str]) -> object:
            replies = target.ask_once([("WATCH", *keys), ("EXISTS", *keys)]) if keys else [0]
            check_replies(replies, subject)
            return replies[-1]

        def attempt() -> bool:
            nonlocal was_sent
            if (left := watch(staged)) != len(staged):
                target.ask_once([("UNWATCH",)])
                if was_sent and not left:  # the reply to the transaction was lost
                    return True
                raise RefusedError(f"Another client has deleted the temporary keys of {subject}.")
            if not self._replaces and watch(names):
                target.ask_once([("UNWATCH",)])
                return False
            self._conflicts = set() if self._watch is None else self._watch(first.db, names)
            if self._conflicts:
                return False
            was_sent, before = True, was_sent
            *queued, replies = target.ask_once([("MULTI",), *receipt, ("DEL", *names), *writes, ("EXEC",)])
            if replies is None:
                was_sent = before
                raise ClusterError(f"Another client keeps changing {subject}.")
            check_replies([*queued, replies], subject)
            return True

        with self._receipts.of(first.db, names) as receipt:
            is_written = target.retry(first.db, attempt)
        self._has_lost_reply = was_sent and not is_written
        return is_written

    def _leave_out_existing(self) -> None:
        """Drop the objects that an attempt with an unknown outcome has written. Another one is a conflict."""
        for owner, (possible, _) in list(self._objects.items()):
            if self._target.ask(owner.db, [("EXISTS", *possible)]) != [0]:
                if not self._is_equal(owner):
                    raise RefusedError(
                        f"Another client has written {describe_object(*owner)}; --replace overwrites it."
                    )
                self._drop(owner)
                self.left_out[owner] = self._has_lost_reply

    def _leave_out_conflicts(self) -> None:
        for owner, (possible, _) in list(self._objects.items()):
            if not self._conflicts.isdisjoint(possible):
                self._drop(owner)
                self._progress.conflicts.append(describe_object(*owner))

    def _drop(self, owner: ObjectName) -> None:
        if owner == next(reversed(self._objects)):  # only the last object can have staged keys
            self._abandon()
        del self._objects[owner]

    def _abandon(self) -> None:
        while self._staged:
            self._staged.pop().abandon()
