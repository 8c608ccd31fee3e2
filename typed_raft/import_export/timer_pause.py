"""The pause of timers during an import, so that none runs on half-imported data.

Each object is written atomically, but a timer may call another object. If that one were written later, the call would
be lost. So the import sets a `pause_key` for each class, which the leader obeys. The key is the set of the objects that
unfinished imports cover, and each import removes only its own. It has no TTL, because the data of an interrupted import
stays incomplete.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from typing import Final

from kvstore.keyspace.timer_index import DUE_SUFFIX
from kvstore.objects import KEY_PREFIX, PAUSE_SUFFIX, object_of, pause_key
from typed_raft.import_export.errors import OutageError, RefusedError, describe_key
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.parts import ITEMS_MAX
from typed_raft.import_export.target import Target, check_replies

_UNDO: Final = "undo "
"""The prefix of the members that an undo adds."""


def is_pause_key(name: str) -> bool:
    """Return True for a key that pauses timers, which is never imported."""
    return name.startswith(KEY_PREFIX) and name.endswith(f":{PAUSE_SUFFIX}") and object_of(name) is None


class TimerPause:
    """The pause of one import. `say` receives a warning. Raises RefusedError."""

    def __init__(self, target: Target, say: Callable[[str], None], *, is_undo: bool) -> None:
        self._target: Final = target
        self._say: Final = say
        self._prefix: Final = _UNDO if is_undo else ""
        self._members: Final[defaultdict[tuple[int, str], set[str]]] = defaultdict(set)
        """The members of each pause key that are this import's."""
        self._has_timers = self._has_begun = False
        self._paused: Final[list[tuple[int, str]]] = []

    @property
    def is_on(self) -> bool:
        """True from `begin` to `end`, if there was a need to pause."""
        return bool(self._paused)

    def note(self, owner: ObjectName, names: Collection[str]) -> None:
        """Take an object that the import covers, with its keys in the source and in the cluster."""
        self._members[owner.db, pause_key(owner.key.split(":", 2)[1])].add(self._prefix + owner.key)
        self._has_timers |= owner.key + DUE_SUFFIX in names

    def begin(self) -> None:
        """Pause the classes of all objects that were noted, if any of the objects has timers."""
        if not self._has_timers or self._has_begun:
            return
        self._has_begun = True
        for db, key in sorted(self._members):
            self._paused.append((db, key))  # first, because the reply may be lost
            if isinstance(reply := self._change("SADD", db, key), Exception):
                self._paused.pop()
                self._say(
                    f"Warning: {describe_key(db, key)} cannot be set ({reply}), so timers keep running, and calls "
                    "between the imported objects may be lost."
                )

    def _change(self, command: str, db: int, key: str) -> object:
        """Add or remove this import's members of a key, and return the first error, if any."""
        members = sorted(self._members[db, key])
        for start in range(0, len(members), ITEMS_MAX):
            (reply,) = self._target.ask(db, [(command, key, *members[start : start + ITEMS_MAX])])
            if isinstance(reply, Exception):
                return reply
        return None

    def note_leftovers(self, databases: Iterable[int]) -> None:
        """Have `end` also resume the classes that an interrupted undo has paused, unless the user may not scan."""
        for db in databases:
            try:
                names = self._target.scan(db, f"{KEY_PREFIX}*{PAUSE_SUFFIX}", "the scan")
                for key in filter(is_pause_key, names):
                    (members,) = self._target.ask(db, [("SMEMBERS", key)])
                    if isinstance(members, list):
                        self._members[db, key].update(each for each in members if each.startswith(_UNDO))
            except OutageError:
                raise
            except RefusedError:
                return

    def end(self) -> None:
        """Resume the timers, also if an earlier run of this import has paused them, unless another import has too."""
        for db, key in sorted(self._members):
            if (db, key) in self._paused:
                check_replies([self._change("SREM", db, key)], describe_key(db, key))
                self._paused.remove((db, key))
            elif self._exists(db, key):
                self._change("SREM", db, key)
            if self._exists(db, key):
                self._say(
                    "Warning: another import, which is running or was interrupted, keeps timers paused until it is "
                    f"completed, or you delete {describe_key(db, key)}."
                )

    def _exists(self, db: int, key: str) -> bool:
        return self._target.ask(db, [("EXISTS", key)]) == [1]

    def describe(self) -> str:
        """Return the advice for an import that has stopped during the pause."""
        keys = ", ".join(describe_key(*each) for each in self._paused)
        return f"Timers stay paused until the import is completed or reverted, or you delete {keys}."
