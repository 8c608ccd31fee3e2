"""The pause of timers during an import, so that none runs on half-imported data.

Each object is written atomically, but a timer may call another object. If that one were written later, the call would
be lost. So the import sets a `pause_key` for each class, which the leader obeys. The keys have no TTL, because the data
of an interrupted import stays incomplete.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from typing import Final

from kvstore.keyspace.timer_index import DUE_SUFFIX
from kvstore.objects import KEY_PREFIX, PAUSE_SUFFIX, object_of, pause_key
from typed_raft.import_export.errors import OutageError, RefusedError, describe_key
from typed_raft.import_export.object_spool import ObjectName
from typed_raft.import_export.target import Target, check_replies


def is_pause_key(name: str) -> bool:
    """Return True for a key that pauses timers, which is never imported."""
    return name.startswith(KEY_PREFIX) and name.endswith(f":{PAUSE_SUFFIX}") and object_of(name) is None


class TimerPause:
    """The pause of one import. `say` receives a warning. Raises RefusedError."""

    def __init__(self, target: Target, say: Callable[[str], None]) -> None:
        self._target: Final = target
        self._say: Final = say
        self._keys: Final[defaultdict[int, set[str]]] = defaultdict(set)
        self._has_timers = self._has_begun = False
        self._paused: Final[list[tuple[int, str]]] = []

    @property
    def is_on(self) -> bool:
        """True from `begin` to `end`, if there was a need to pause."""
        return bool(self._paused)

    def note(self, owner: ObjectName, names: Collection[str]) -> None:
        """Take an object that the import covers, with its keys in the source and in the cluster."""
        self._keys[owner.db].add(pause_key(owner.key.split(":", 2)[1]))
        self._has_timers |= owner.key + DUE_SUFFIX in names

    def begin(self) -> None:
        """Pause the classes of all objects that were noted, if any of the objects has timers."""
        if not self._has_timers or self._has_begun:
            return
        self._has_begun = True
        for db, key in ((db, key) for db, keys in self._keys.items() for key in sorted(keys)):
            self._paused.append((db, key))  # first, because the reply may be lost
            if isinstance(reply := self._target.ask(db, [("SET", key, "import")])[0], Exception):
                self._paused.pop()
                self._say(
                    f"Warning: {describe_key(db, key)} cannot be set ({reply}), so timers keep running, and calls "
                    "between the imported objects may be lost."
                )

    def note_leftovers(self, databases: Iterable[int]) -> None:
        """Have `end` also resume the classes that an interrupted import has paused, unless the user may not scan."""
        for db in databases:
            try:
                names = self._target.scan(db, f"{KEY_PREFIX}*{PAUSE_SUFFIX}", "the scan")
                self._keys[db].update(filter(is_pause_key, names))
            except OutageError:
                raise
            except RefusedError:
                return

    def end(self) -> None:
        """Resume the timers, also if an earlier run of this import has paused them."""
        for db, key in ((db, key) for db, keys in self._keys.items() for key in sorted(keys)):
            replies = self._target.ask(db, [("DEL", key)])
            if (db, key) in self._paused:
                check_replies(replies, describe_key(db, key))
                self._paused.remove((db, key))

    def describe(self) -> str:
        """Return the advice for an import that has stopped during the pause."""
        keys = ", ".join(describe_key(*each) for each in self._paused)
        return f"Timers stay paused until the import is completed or reverted, or you delete {keys}."
