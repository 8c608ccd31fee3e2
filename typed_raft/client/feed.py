"""Readers of the change feed that continue across failovers: one for a prefix, and one for an election's leader."""

from types import MappingProxyType
from typing import Any, AnyStr, Final, Generic, NamedTuple

import redis

from typed_raft.client.errors import KeyConflictError, is_transient
from typed_raft.client.failures import Failures
from typed_raft.client.mirror import Change, Mirror, Update
from typed_raft.client.runtime import Runtime, Word

BLOCK_MS: Final = 2000


class Leader(NamedTuple):
    """The leader of an election, or the holder of a lock: its fencing token and its value."""

    token: int
    value: str


class _Reader:
    """Requests that return None after an error that a later request can overcome."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime: Final = runtime
        self._failures: Final = Failures(runtime, "read the change feed")
        self.refusals = 0
        """The number of `RESYNC` replies since the last success. The client moves to the next node after each."""

    async def read(self, *command: Word) -> list[Any] | None:
        try:
            reply: list[Any] = await self._runtime.execute(*command)
        except redis.RedisError as error:
            if str(error).startswith("RESYNC"):
                self.refusals += 1
                return None
            if not is_transient(error):
                raise
            await self._runtime.sleep(self._failures.add(error))
            return None
        self._failures.clear()
        self.refusals = 0
        return reply


class PrefixFeed(Generic[AnyStr]):
    """The state and the changes of a prefix. It reads the state afresh only after `node_count` refusals."""

    def __init__(self, runtime: Runtime, prefix: AnyStr, node_count: int) -> None:
        self._reader: Final = _Reader(runtime)
        self._node_count: Final = node_count
        self._mirror: Mirror[AnyStr] = Mirror(prefix)
        self._cursor: Word = "INITIAL"
        self._changes: list[Change[AnyStr]] = []
        self._is_reset = True

    async def poll(self) -> Update[AnyStr] | None:
        """Send one request, and return an update if the copy is complete and has changed."""
        mirror = self._mirror
        reply = await self._reader.read("CHANGES", self._cursor, "PREFIX", mirror.prefix, "BLOCK", BLOCK_MS)
        if reply is None:
            if self._reader.refusals >= self._node_count:
                mirror.state, self._cursor, self._changes, self._is_reset = {}, "INITIAL", [], True
            return None
        self._cursor, items, is_complete = reply
        changes = [change for item in items for change in mirror.apply(item)]
        if not self._is_reset:
            self._changes += changes
        if not is_complete or not (self._changes or self._is_reset):
            return None
        update = Update(state=MappingProxyType(mirror.state), changes=self._changes, is_reset=self._is_reset)
        self._changes, self._is_reset = [], False
        return update


def _leader_of(key: str, owner: bytes | None) -> Leader | None:
    if owner is None:
        return None
    token, space, value = owner.decode("utf-8", "surrogateescape").partition(" ")
    if not (token.isdecimal() and space):
        raise KeyConflictError(f"The key {key!r} was not written by a lock or election: choose another name.")
    return Leader(int(token), value)


async def read_leader(runtime: Runtime, name: str) -> Leader | None:
    """Return the current leader of an election."""
    key = f"{name}:owner"
    return _leader_of(key, await runtime.execute("GET", key))


class LeaderFeed:
    """The leader of an election. It reads the key after each change, because `INITIAL` would scan the database."""

    def __init__(self, runtime: Runtime, name: str) -> None:
        self.leader: Leader | None = None
        self._reader: Final = _Reader(runtime)
        self._key: Final = f"{name}:owner"
        self._cursor: Word | None = None
        self._is_current = False
        self._has_reported = False

    async def poll(self) -> bool:
        """Send one request, and return True if it has set `leader` for the first time or has changed it."""
        if self._cursor is None or self._is_current:
            await self._wait_for_change()
        elif reply := await self._reader.read("MGET", self._key):
            previous, self.leader = self.leader, _leader_of(self._key, reply[0])
            is_new = self.leader != previous or not self._has_reported
            self._is_current = self._has_reported = True
            return is_new
        return False

    async def _wait_for_change(self) -> None:
        position = ("$", "WITHCURSOR") if self._cursor is None else (self._cursor, "BLOCK", BLOCK_MS)
        if reply := await self._reader.read("CHANGES", *position, "PREFIX", self._key):
            self._cursor = reply[0]
            self._is_current &= not reply[1]
        elif self._reader.refusals:
            self._cursor, self._is_current = None, False
