"""The store of the objects from `local()`. Values pass through JSON, and timers follow a cluster's rules."""

import heapq
import threading
import time
from bisect import bisect_left
from collections.abc import Callable, Generator, Iterator
from typing import Any, Final, TypeAlias

from protocol import timers
from protocol.objects import (
    DUE,
    KEY_PREFIX,
    MAP_SEPARATOR,
    NAME_SEPARATOR,
    ORDER_SUFFIX,
    TIMERS,
    Found,
    MethodCall,
    MethodResult,
    Read,
    Reader,
    Span,
    Write,
)
from protocol.scan_cursor import scan_position
from typed_raft.objects.caller.watching import LocalFeed
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.values.exceptions import decode_error
from util.latin1 import to_text

CHAIN_MAX: Final = 10_000
"""Maximum number of timers that are set and run at one instant, where a cluster's time would pass."""

_SCAN_COUNT: Final = 1000

Executor: TypeAlias = Callable[[Any, MethodCall, Reader, Callable[[str, type], bool]], MethodResult]
"""A function that runs a call of a class. Its last argument learns the class of each receiver of `call_on`."""


class LocalStore:
    """Local objects that can call each other, and their clock, which stands still until a test advances it."""

    def __init__(self, execute: Executor) -> None:
        self.execute: Final = execute
        self.now_ms = time.time_ns() // 1_000_000
        self.lock: Final = threading.RLock()
        self.feed: Final = LocalFeed()
        self._objects: Final[dict[str, Memory]] = {}
        self._classes: Final[dict[str, type]] = {}
        """The objects by key, in the order in which they were last opened, and their classes by stored name."""
        self._queue: list[tuple[float, str, int]] | None = None
        """While time advances, a heap of the timers' times and IDs, each with the identity of its object's data."""
        self._runners: Final[dict[int, Memory]] = {}
        """The version of each object that runs its timers, by the identity of its data."""

    def open(self, cls: type, stored_as: str, name: str, data_of: Memory | None = None) -> Memory:
        """Return a client of an object. From now on, `cls` runs the object's timers and the calls that it gets."""
        key = f"{KEY_PREFIX}{stored_as}:{name}"
        with self.lock:
            before = self._objects.pop(key, None)
            self._objects[key] = memory = Memory(self, cls, name, data_of or before)
            self._classes[stored_as], self._runners[id(memory.hashes)] = cls, memory
        return memory

    def note_receiver(self, stored_as: str, cls: type) -> bool:
        """Serve the class of a call's receiver, unless the test has opened another version of it."""
        self._classes.setdefault(stored_as, cls)
        return True

    def apply(self, memory: Memory, result: MethodResult) -> None:
        """Store the calls and the writes of a method."""
        for sent in result.sent:
            key = to_text(sent.key)
            _, stored_as, name = key.split(":", 2)
            receiver = self._objects.get(key) or self.open(self._classes[stored_as], stored_as, name)
            self._write(receiver, timers.deliver(sent, self.now_ms))
        self._write(memory, result.writes)

    def _write(self, memory: Memory, writes: tuple[Write, ...]) -> None:
        memory.write(writes)
        for write in writes:
            for timer, score in write.entries.items() if write.field == DUE else ():
                if score and self._queue is not None:
                    heapq.heappush(self._queue, (float(score), timer, id(memory.hashes)))

    def advance(self, duration_ms: int, caller: Memory) -> Generator[Exception]:
        """Run the timers of the next `duration_ms` in order, and yield the error of each attempt that fails."""
        if duration_ms < 0:
            raise ValueError("The clock cannot go back.")
        with self.lock:
            end_ms, self._runners[id(caller.hashes)] = self.now_ms + duration_ms, caller
            due = (
                (data, each) for data, memory in self._runners.items() for each in memory.hashes.get(DUE, {}).items()
            )
            self._queue = queue = sorted((float(score), timer, data) for data, (timer, score) in due)
            try:
                yield from self._run_until(queue, end_ms)
            finally:
                self._queue = None
            self.now_ms = end_ms

    def _run_until(self, queue: list[tuple[float, str, int]], end_ms: int) -> Iterator[Exception]:
        chained = 0
        while queue and queue[0][0] <= end_ms:
            due_ms, timer, data = heapq.heappop(queue)
            memory = self._runners[data]
            if float(memory.hashes.get(DUE, {}).get(timer, timers.FAILED)) != due_ms:  # cancelled or rescheduled since
                continue
            if due_ms > self.now_ms:
                self.now_ms, chained = int(due_ms), 0
            record = timers.decode_timer(memory.hashes[TIMERS][timer])
            if chained > CHAIN_MAX:
                raise ObjectError(f"The timers for {record.method} keep setting others that are due at once.")
            memory.write(timers.remove(timer))
            words = record.method.encode(), bytes(record.arguments), bytes(record.version)
            method, arguments, version = (each.decode("latin-1") for each in words)
            result = memory.run(method, arguments, attempt=record.attempts + 1, version=version)
            scores = (score for each in result.writes if each.field == DUE for score in each.entries.values() if score)
            chained += bool(result.sent) or any(float(each) <= self.now_ms for each in scores)
            if result.is_error:
                self._write(memory, timers.postpone(timer, record, result.reply, self.now_ms))
                reply = to_text(result.reply)
                yield decode_error(reply, memory.cls.__module__) or ObjectError(reply)


class Memory:
    """A client of one local object. It may share its data with a client for another version of the class."""

    def __init__(self, store: LocalStore, cls: type, name: str, shared: Memory | None) -> None:
        self.store: Final = store
        self.cls: Final = cls
        self._name: Final = name.encode().decode("latin-1")
        self.hashes: Final[dict[str, dict[str, str]]] = {} if shared is None else shared.hashes
        self._orders: Final[dict[str, list[str]]] = {} if shared is None else shared._orders
        """The names of each hash in the scan order of a cluster, so that no test relies on another order."""

    def execute_command(self, *words: Any, **_: object) -> object:  # noqa: ANN401  # as in redis-py
        """Run `OCALL`, `OCALL_RO`, `UNLINK` or `CHANGES`."""
        if words[0] == "CHANGES":
            return self.store.feed.changes(words[1], words[-1])
        with self.store.lock:
            if words[0] == "UNLINK":
                for key in words[1:]:
                    self.hashes.pop(key.decode("latin-1").partition(MAP_SEPARATOR)[2], None)
                self._orders.clear()
                self.store.feed.notify()
                return b""
            method, arguments = (each.decode("latin-1") for each in words[2:])
            result = self.run(method, arguments, is_read_only=words[0] == "OCALL_RO")
        if result.is_error:
            raise ObjectError(to_text(result.reply))
        return result.reply.encode("latin-1")

    def run(
        self, method: str, arguments: str, *, is_read_only: bool = False, attempt: int = 0, version: str = ""
    ) -> MethodResult:
        """Run a method, and store its changes."""
        store = self.store
        call = MethodCall("", method, arguments, is_read_only, self._name, store.now_ms, 0, attempt, version)
        store.apply(self, result := store.execute(self.cls, call, self._read, store.note_receiver))
        return result

    def write(self, writes: tuple[Write, ...]) -> None:
        """Change the object's hashes."""
        for write in writes:
            self.store.feed.notify()
            entries = self.hashes.setdefault(write.field, {})
            if write.is_cleared or None in write.entries.values() or not write.entries.keys() <= entries.keys():
                self._orders.pop(write.field, None)
            if write.is_cleared:
                entries.clear()
            for entry, value in write.entries.items():
                if value is None:
                    entries.pop(entry, None)
                else:
                    entries[entry] = value

    def _read(self, read: Read) -> Found:
        entries = self.hashes.get(read.field, {})
        if read.edge and read.cursor is None:
            ranked = sorted(entries.items(), key=lambda each: (float(each[1]), each[0]), reverse=read.edge < 0)
            return Found(len(entries), dict(ranked[: abs(read.edge)]))
        if read.cursor is None:
            return Found(len(entries), {name: entries.get(name) for name in read.names})
        if isinstance(read.cursor, Span):
            return self._read_span(entries, read.field + ORDER_SUFFIX, read.cursor, read.edge)
        if (order := self._orders.get(read.field)) is None:
            order = self._orders[read.field] = sorted(entries, key=scan_position)
        start, end, cursor = bisect_left(order, read.cursor, key=scan_position), len(order), 0
        if start + _SCAN_COUNT < end:
            cursor = scan_position(order[start + _SCAN_COUNT]) + 1
            end = bisect_left(order, cursor, key=scan_position)
        return Found(len(entries), {name: entries[name] for name in order[start:end]}, cursor)

    def _read_span(self, entries: dict[str, str], field: str, span: Span, skipped: int) -> Found:
        index = self.hashes.get(field, {})
        if span.count and field not in self._orders:
            self._orders[field] = sorted(index)
        order = self._orders.get(field, [])
        positions = range(bisect_left(order, span.low) + skipped, bisect_left(order, span.high))
        members = [order[at] for at in positions[:: -1 if span.is_reversed else 1][: span.count]]
        values = {each: entries.get(each.rpartition(NAME_SEPARATOR)[2]) for each in members}
        return Found(len(entries), values, -1 if None in values.values() else len(index))
