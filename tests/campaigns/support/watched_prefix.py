"""Numbered writes to keys of every type, and the comparison of the copy from `watch` with direct reads."""

import random
import threading
from collections.abc import Callable, Iterator
from typing import Any, Final, TypeAlias

import redis

import typed_raft
from tests.harness.load import retrying

PREFIX: Final = "watched:"
STEP: Final = f"{PREFIX}step"
COMPARE_EVERY: Final = 10

WRITES: Final = {
    "string": ("SET {key} {n}", "APPEND {key} {m}", "SETRANGE {key} 3 {m}"),
    "hash": ("HSET {key} {m} {n}", "HSET {key} {m} a {n} b", "HDEL {key} {m}"),
    "set": ("SADD {key} {m} {n}", "SREM {key} {m}", "SPOP {key}"),
    "zset": ("ZADD {key} {n} {m}", "ZINCRBY {key} 0.1 {m}", "ZADD {key} {m} {n}", "ZPOPMIN {key}"),
    "list": ("LPUSH {key} {m}", "RPUSH {key} {m} {n}", "LPOP {key}", "LREM {key} 1 {m}", "LINSERT {key} AFTER {m} {n}"),
    "stream": ("XADD {key} {n}-0 f {m}", "XADD {key} MAXLEN 2 {n}-1 f {m} g {n}", "XTRIM {key} MAXLEN 1"),
}
ANY_TYPE: Final = ("DEL {key}", "EXPIRE {key} 9999", "PERSIST {key}", "COPY {key} {other} REPLACE")
READS: Final[dict[str, Callable[[Any, str], object]]] = {
    "string": lambda store, key: store.get(key),
    "hash": lambda store, key: store.hgetall(key),
    "set": lambda store, key: store.smembers(key),
    "zset": lambda store, key: dict(store.zrange(key, 0, -1, withscores=True)),
    "list": lambda store, key: store.lrange(key, 0, -1),
    "stream": lambda store, key: dict(store.xrange(key)),
}
ONCE: Final = """
if tonumber(redis.call('GET', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return end
redis.call(unpack(ARGV, 2))
redis.call('SET', KEYS[1], ARGV[1])
"""
"""A write and its number. A repeated or delayed request has no effect."""

State: TypeAlias = dict[str, tuple[str, int | None, object]]


class WatchedPrefix:
    """One writer and one watcher. `stored` and `copied` have their states after some of the steps."""

    def __init__(self, writer: redis.Redis, updates: Iterator[typed_raft.Update[str]]) -> None:
        self.written = 0
        self.seen = 0
        self.resyncs = -1  # the first reset is the initial state
        self.stored: Final[dict[int, State]] = {}
        self.copied: Final[dict[int, State]] = {}
        self._store: Final[Any] = writer
        self._updates: Final = updates
        self._random: Final = random.Random(1)
        self._gaps: Final[list[str]] = []

    @property
    def compared(self) -> list[int]:
        """The steps after which both states are known."""
        return sorted(self.stored.keys() & self.copied.keys())

    def keep_writing(self, stop: threading.Event) -> None:
        """Write until `stop`."""
        while not stop.wait(0.02):
            self.write()

    def write(self) -> None:
        """Execute `COMPARE_EVERY` random writes, and read the resulting state."""
        for _ in range(COMPARE_EVERY):
            self._write_one()
        self.stored[self.written] = retrying(self._read)

    def _write_one(self) -> None:
        choose, step = self._random.choice, self.written + 1
        kind = choose(list(WRITES))
        key, other = self._random.sample([f"{PREFIX}{kind}:{number}" for number in range(2)], 2)
        command = choose(8 * WRITES[kind] + ANY_TYPE).format(key=key, other=other, n=step, m=choose(range(5)))
        retrying(lambda: self._store.eval(ONCE, 1, STEP, step, *command.split()))
        self.written = step

    def _read(self) -> State:
        state: State = {}
        for key in self._store.keys(f"{PREFIX}*"):
            kind, expires = self._store.type(key), self._store.pexpiretime(key)
            state[key] = kind, None if expires < 0 else expires, READS[kind](self._store, key)
        return state

    def follow(self, until: Callable[[], bool]) -> None:
        """Take updates until `until()` is true after one, or the watch has ended."""
        for update in self._updates:
            if update.is_reset:
                self.resyncs += 1
                self.seen = int(str(update.state[STEP].value)) if STEP in update.state else 0
            for step in (int(change.value or 0) for change in update.changes if change.key == STEP):
                if step != self.seen + 1:
                    self._gaps.append(f"watch reported step {step} after step {self.seen}")
                self.seen = step
            if self.seen % COMPARE_EVERY == 0:
                self.copied[self.seen] = {k: (v.type, v.expires_at_ms, v.value) for k, v in update.state.items()}
            if until():
                return

    def violations(self) -> Iterator[str]:
        """Yield each missed or repeated step, and each key that differs between the two states."""
        yield from self._gaps
        for step in self.compared:
            stored, copied = self.stored[step], self.copied[step]
            for key in sorted(stored.keys() | copied.keys()):
                if stored.get(key) != copied.get(key):
                    yield f"after step {step}, {key} is {stored.get(key)}, but watch has {copied.get(key)}"
