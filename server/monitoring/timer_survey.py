"""The leader's search for pending timers that its classes will refuse, so that `status` shows them before they are due.

It only reads committed data, and asks the worker directly. So it appears neither in the trail nor in the metrics.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

import msgspec

from kvstore.keyspace.collection import CommittedCollection
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import HASH, SORTED_SET
from kvstore.keyspace.timer_index import DUE_SUFFIX
from protocol.objects import ABORTED, MAP_SEPARATOR, REFUSALS_METHOD, RELOADING, Found, MethodCall, MethodHost, Read
from protocol.scan_cursor import SCAN_POSITIONS
from protocol.timers import FAILED
from util.latin1 import to_text
from util.log_message import LogMessage

_PAGE: Final = 50
_STEP_S: Final = 0.01
"""Seconds after which a step starts no further page. Clients wait for a step."""

_PAUSE_MIN_S: Final = 1.0
_PAUSE_FACTOR: Final = 200
_PAUSE_MAX_S: Final = 600.0
"""The pause after a pass is a multiple of its work, within these bounds. It is the longest after a hang or crash."""


class TimerSurvey:
    """Repeated passes over all pending timers, in short steps.

    The worker and the data belong to the store, whose handler may be running on another thread than the core loop. So
    `on_store` must run each step between two of the store's messages.
    """

    def __init__(
        self,
        host: MethodHost,
        on_store: Callable[[Callable[[], None]], None],
        log: Callable[[str], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.refused = Counter[str]()
        """The number of timers that will be refused, by class. It is replaced and never changed, for other threads."""
        self._host, self._on_store, self._log, self._clock = host, on_store, log, clock
        self._is_queued = False
        self._pass: Iterator[bool] | None = None
        self._resumes_at = self._work_s = 0.0
        self._logged: dict[str, str] = {}
        """The object that was last named in the log, by class."""

    def step(self, keyspace: Keyspace, *, is_leader: bool) -> None:
        """Continue or start a pass. A node that becomes the leader starts one at once."""
        if not self._is_queued:
            self._is_queued = True
            self._on_store(partial(self._step, keyspace, is_leader=is_leader))

    def _step(self, keyspace: Keyspace, *, is_leader: bool) -> None:
        if not (is_leader and keyspace.timers):
            self.refused, self._pass, self._resumes_at, self._logged = Counter(), None, 0.0, {}
        elif (began := self._clock()) >= self._resumes_at:
            if self._pass is None:
                self._pass, self._work_s = self._survey(keyspace), 0.0
            is_done = not any(must_wait or self._clock() > began + _STEP_S for must_wait in self._pass)
            self._work_s += self._clock() - began
            if is_done:
                pause_s = min(max(_PAUSE_MIN_S, _PAUSE_FACTOR * self._work_s), _PAUSE_MAX_S)
                self._pass, self._resumes_at = None, self._clock() + pause_s
        self._is_queued = False

    def _survey(self, keyspace: Keyspace) -> Iterator[bool]:
        """Yield after each page: True if the worker is not ready. New refusals are published at once."""
        found, aborted = Counter[str](), set[str]()
        for db, key, ids in _pages(keyspace):
            _, class_name, name = key.split(":", 2)
            if ids and class_name not in aborted:
                arguments = msgspec.json.encode([ids]).decode("latin-1")
                call = MethodCall(class_name, REFUSALS_METHOD, arguments, is_read_only=True, name=name)
                while (result := self._host.call(call, partial(_read, keyspace, db, key), 0)).reply.startswith(
                    RELOADING
                ):
                    yield True
                if result.reply.startswith(ABORTED):  # the host has logged it
                    aborted.add(class_name)
                    self._work_s = _PAUSE_MAX_S
                elif not result.is_error:
                    self._note(found, key, msgspec.json.decode(result.reply.encode("latin-1"), type=list[str]))
            yield False
        self.refused = self.refused if aborted else found
        self._logged = {name: each for name, each in self._logged.items() if name in self.refused}

    def _note(self, found: Counter[str], key: str, reasons: list[str]) -> None:
        if reasons:
            _, class_name, name = to_text(key).split(":", 2)
            if class_name not in found and self._logged.get(class_name) != name:
                self._logged[class_name] = name
                text = f"A pending timer of {class_name} {name!r} will be refused: {' '.join(reasons[0].split()):.1000}"
                self._log(LogMessage("warning", "objects.timer_refused", text))
            found[class_name] += len(reasons)
            self.refused = self.refused | found


def _pages(keyspace: Keyspace) -> Iterator[tuple[int, str, list[str]]]:
    """Yield the IDs of pending timers, with their database and object. The data may change between two pages."""
    for db, index in list(keyspace.timers.items()):
        for entry in list(index.entries.values()):
            cursor = 0
            while cursor < SCAN_POSITIONS:
                due = _collection(keyspace, db, entry.key + DUE_SUFFIX, SORTED_SET)
                ids, cursor = ([], SCAN_POSITIONS) if due is None else due.scan(cursor, _PAGE)
                yield db, entry.key, [each for each in ids if due is not None and due.get(each) != FAILED]


def _collection(keyspace: Keyspace, db: int, key: str, kind: str) -> CommittedCollection | None:
    database = keyspace.database(db)
    content = database.get(database.prefix + key)
    return database.collections.of_key(content) if content and content[0] == kind else None


def _read(keyspace: Keyspace, db: int, key: str, read: Read) -> Found:
    if (entries := _collection(keyspace, db, key + (read.field and MAP_SEPARATOR + read.field), HASH)) is None:
        return Found(0, dict.fromkeys(read.names))
    return Found(entries.count, {name: entries.get(name) for name in read.names})
