"""The store's leader with the methods of objects in this process, and a clock that the test controls."""

from datetime import UTC, datetime
from itertools import count

from messages.ids import Instant
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from protocol.objects import MethodHost, NoObjects
from protocol.resp.text import ascii_lower
from tests.kvstore.single_leader import Leader, call
from typed_raft import ObjectError
from typed_raft.objects.replicated import execute, stored_name

START = datetime(2030, 1, 1, tzinfo=UTC)
START_MS = int(START.timestamp() * 1000)
_FIRST_INDEXES = count(10_000_000, 1_000_000)


class InProcessHost(MethodHost):
    """A `MethodHost` without a worker. `intercept` may return a result instead of the method's."""

    def __init__(self, *classes) -> None:
        self.classes = {stored_name(each): each for each in classes}
        self.calls = []
        self.intercept = lambda _call: None

    def call(self, call, read, used_us, /):
        self.calls.append(call)
        if call.class_name not in self.classes:
            return NoObjects("0001").call(call, read, used_us)
        cls = self.classes[call.class_name]
        result = self.intercept(call) or execute(cls, "node 0001", call, read, {}, lambda name, _: name in self.classes)
        result.elapsed_us = result.elapsed_us or 200
        return result


class ClockedStore:
    """A client of a leader whose entries commit at once. Only the leader's own alarms make it run timers."""

    def __init__(self, *classes, records=(), now_ms=START_MS, wrap=lambda host: host, **options) -> None:
        self.host = InProcessHost(*classes)
        self.leader = Leader(*records, objects=wrap(self.host), **options)
        self.leader.records.last_applied = next(_FIRST_INDEXES)  # new collection IDs must be unused
        self.leader.led.usable = VersionEnabled(version=NEWEST)
        self.leader.now_ms, self._origin_ms = now_ms, START_MS
        self.leader.led.run_timers(self._at(), now_ms)

    def _at(self) -> Instant:
        self.leader.at = Instant((self.leader.now_ms - self._origin_ms) / 1000)
        return self.leader.at

    def records(self):
        """Return the records of a snapshot."""
        return sorted(self.leader.records.keyspace.records())

    def execute_command(self, *words, **_):
        """Send a command. Return the result of a method, or else the reply in RESP."""
        self._at()
        self.leader.take(call(*(each.decode("latin-1") if isinstance(each, bytes) else str(each) for each in words)))
        self.leader.commit()
        *_, message = self.leader.wire.take()
        reply = message.answers[-1][1].encode("latin-1")
        if reply.startswith(b"-"):
            raise ObjectError(reply[1:].strip().decode())
        return reply.partition(b"\r\n")[2][:-2] if ascii_lower(words[0]).startswith("ocall") else reply

    def step_clock(self, seconds: float) -> None:
        """Change cluster time, but not the monotonic clock."""
        self.leader.now_ms += round(seconds * 1000)
        self._origin_ms += round(seconds * 1000)

    def advance(self, seconds: float) -> None:
        """Let time pass, and fire the leader's alarm when it is due."""
        leader, end_ms = self.leader, self.leader.now_ms + round(seconds * 1000)
        leader.commit()
        while leader.alarms and (due_ms := self._origin_ms + round(min(leader.alarms) * 1000)) <= end_ms:
            leader.now_ms, at = max(leader.now_ms, due_ms), min(leader.alarms)
            leader.alarms.clear()
            now = max(at, self._at()), leader.now_ms
            leader.led.resume(*now)
            leader.led.run_timers(*now)
            leader.commit()
        leader.now_ms = end_ms
