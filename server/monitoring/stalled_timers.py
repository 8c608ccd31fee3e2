"""The leader's search for classes whose timers do not run, with the cause of each."""

from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import Final

from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.timer_index import Group
from kvstore.store.timer_runner import is_paused
from protocol.health.report import TimerStall
from protocol.resp.constants import DATABASES
from util.latin1 import from_text, to_text
from util.terminal import as_line

LATE_MS: Final = 5000
"""Timers without another cause are reported once they have been this late for equally long."""

STALLS_MAX: Final = 10
"""Maximum number of stalls in a health report."""


class StalledTimers:
    """Repeated checks of the timers' index. `on_store` runs a function between two of the store's messages."""

    def __init__(
        self,
        *,
        classes: Collection[str],
        has_worker: Callable[[], bool],
        cluster_ms: Callable[[], int],
        on_store: Callable[[Callable[[], None]], None],
    ) -> None:
        self.found: tuple[TimerStall, ...] = ()
        """The result of the latest check, for any thread."""
        self._classes: Final = [from_text(name) for name in sorted(classes)]
        self._has_worker, self._cluster_ms, self._on_store = has_worker, cluster_ms, on_store
        self._late_since_ms: dict[tuple[int, str], int] = {}
        self._is_queued = False

    def step(self, keyspace: Keyspace, *, is_leader: bool) -> None:
        """Have the store run a check, unless there can be no stall."""
        if not (is_leader and (self._classes or keyspace.timers)):
            self.found, self._late_since_ms = (), {}
        elif not self._is_queued:
            self._is_queued = True
            self._on_store(partial(self._check, keyspace))

    def _check(self, keyspace: Keyspace) -> None:
        self.found = tuple(dict.fromkeys(self._stalls(keyspace, self._cluster_ms())))[:STALLS_MAX]
        self._is_queued = False

    def _stalls(self, keyspace: Keyspace, now_ms: int) -> Iterator[TimerStall]:
        for db in range(DATABASES):  # a pause also refuses `call_on`, so it counts even without timers
            yield from (_stall(db, name, "paused", name) for name in self._classes if is_paused(keyspace, db, name))
        before, self._late_since_ms = self._late_since_ms, {}
        for db, index in keyspace.timers.items():
            for group, next_ms in sorted(index.earliest.items()):
                if (group.has_call or next_ms <= now_ms) and (stall := self._obstacle(keyspace, db, group)):
                    yield stall
                elif next_ms <= now_ms - LATE_MS:
                    place = db, group.class_name
                    since_ms = self._late_since_ms[place] = min(before.get(place, now_ms), now_ms)
                    if since_ms <= now_ms - LATE_MS:
                        yield _stall(*place, "late")

    def _obstacle(self, keyspace: Keyspace, db: int, group: Group) -> TimerStall | None:
        if group.class_name not in self._classes:
            return _stall(db, group.class_name, "no_class")
        for name in filter(None, (group.class_name, group.awaited_class)):
            if is_paused(keyspace, db, name):
                return _stall(db, group.class_name, "paused", name)
        return None if self._has_worker() else _stall(db, group.class_name, "no_worker")


def _stall(db: int, class_name: str, cause: str, paused_class: str = "") -> TimerStall:
    name, paused = (as_line(to_text(each)) for each in (class_name, paused_class))  # any key can supply a name
    return TimerStall(db=db, class_name=name, cause=cause, paused_class=paused)
