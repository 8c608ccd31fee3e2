"""The trail writer's bounded queue. A slow disk causes dropped records instead of memory growth or blocking."""

import queue
import threading
from collections.abc import Callable
from typing import Final, TypeAlias

import msgspec

from trail.records import Did, Event, Record, Took, Traced, shed_event

RECORDS_MAX: Final = 100_000
"""Maximum queue length, in records, before traced records (actor messages and port calls) are shed."""

WEIGHT_BYTES_MAX: Final = 256 * 2**20
"""Maximum payload bytes held by queued records before traced records are shed."""

EVENTS_MAX: Final = 1_000_000
"""Maximum queue length, in records. Named events are never shed, so the trail ends when this limit is reached."""

DEFERRED_MAX: Final = 128
"""The queue length from which callers make their own records, so that a busy node cannot outrun its writer."""

Deferred: TypeAlias = Callable[[], Traced | None]
"""A log call that the writer makes. It returns its record, unless a processor has dropped that."""


class _WeightedRecord(msgspec.Struct, frozen=True, gc=False):
    """A queued record with the number of payload bytes that it keeps in memory."""

    record: Traced | Deferred
    weight_bytes: int


class Backlog:
    """A multi-producer, single-consumer queue of trail records, with load shedding.

    Once shedding starts, it continues until the queue is half empty: one long gap is better than many short ones. A
    `trail.shed` event before the next kept record gives the number of dropped records.
    """

    def __init__(self) -> None:
        self._queue: Final[queue.SimpleQueue[Event | Traced | Deferred | _WeightedRecord]] = queue.SimpleQueue()
        self._lock: Final = threading.Lock()
        self._weight_bytes = 0
        self._sheds = False
        self._drops_traced = False
        self._first_missing: Traced | None = None
        self._missing = 0

    @property
    def is_empty(self) -> bool:
        """True if `take` has nothing to return."""
        return self._queue.empty() and not self._missing

    def add_event(self, event: Event) -> bool:
        """Queue a named event; return False if the queue is full."""
        if self._missing:
            with self._lock:
                self._queue_shed_event()
        if self._queue.qsize() >= EVENTS_MAX:
            return False
        self._queue.put(event)
        return True

    def add(self, record: Traced, weight_bytes: int) -> None:
        """Queue a traced record, or drop and count it if the queue is overloaded."""
        if self._sheds or self._queue.qsize() >= RECORDS_MAX or self._weight_bytes >= WEIGHT_BYTES_MAX:
            self._add_or_shed(record, weight_bytes)
        elif weight_bytes:
            with self._lock:
                self._put_weighted(record, weight_bytes)
        else:
            self._queue.put(record)

    def defer(self, call: Deferred, weight_bytes: int) -> bool:
        """Queue a log call in place of its record, and return True, if the queue is short."""
        if self._sheds or self._queue.qsize() >= DEFERRED_MAX or self._weight_bytes >= WEIGHT_BYTES_MAX:
            return False
        if weight_bytes:
            with self._lock:
                self._put_weighted(call, weight_bytes)
        else:
            self._queue.put(call)
        return True

    def take(self, count_max: int) -> list[Record]:
        """Remove and return up to `count_max` of the oldest records."""
        if self._missing and self._queue.empty():
            with self._lock:
                self._queue_shed_event()
        taken: list[Record] = []
        freed_bytes = 0
        try:
            while len(taken) < count_max:
                item = self._queue.get_nowait()
                if isinstance(item, _WeightedRecord):
                    freed_bytes += item.weight_bytes
                    item = item.record
                record = item() if callable(item) else item
                if self._drops_traced and isinstance(record, Took | Did):
                    self._count_dropped(record)
                elif record is not None:
                    taken.append(record)
        except queue.Empty:
            pass
        if freed_bytes:
            with self._lock:
                self._weight_bytes -= freed_bytes
        return taken if taken or not self._missing else self.take(count_max)

    def drop_traced_records(self) -> None:
        """Drop and count all traced records from now on, so that an exiting node has time to write its events."""
        self._drops_traced = True

    def _count_dropped(self, record: Traced) -> None:
        with self._lock:
            self._first_missing = self._first_missing or record
            self._missing += 1

    def _add_or_shed(self, record: Traced, weight_bytes: int) -> None:
        """Drop a record, or stop shedding if the queue is half empty.

        Shedding stops only after `trail.shed` is queued, so no later record of another thread can overtake that event.
        """
        with self._lock:
            if self._sheds and self._is_half_empty():
                self._queue_shed_event()
                self._put_weighted(record, weight_bytes)
                self._sheds = False
                return
            self._sheds = True
            if not self._missing:
                self._first_missing = record
            self._missing += 1

    def _is_half_empty(self) -> bool:
        return self._queue.qsize() <= RECORDS_MAX // 2 and self._weight_bytes <= WEIGHT_BYTES_MAX // 2

    def _put_weighted(self, record: Traced | Deferred, weight_bytes: int) -> None:
        self._weight_bytes += weight_bytes
        self._queue.put(_WeightedRecord(record, weight_bytes))

    def _queue_shed_event(self) -> None:
        """Queue the `trail.shed` event for the records dropped so far. The caller holds the lock.

        The count is reset last, so a thread that reads zero without the lock knows that the event is already queued.
        """
        if self._first_missing is not None:
            self._queue.put(shed_event(self._first_missing, self._missing))
        self._first_missing, self._missing = None, 0
