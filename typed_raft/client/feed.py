"""Readers of the change feed that continue across failovers: one for a prefix, and one for an election's leader."""

from abc import ABC, abstractmethod
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from typed_raft.client.errors import KeyConflictError, is_transient
from typed_raft.client.failures import Failures
from typed_raft.client.mirror import Change, Mirror, Update
from typed_raft.client.runtime import Runtime, Word

BLOCK_MS: Final = 2000


class Leader(NamedTuple):
    """The leader of an election, or the holder of a lock: its fencing token and its value."""

    token: int
    value: str


class Feed[T](ABC):
    """A reader of the change feed, which lasts until its client is closed."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime: Final = runtime
        self._failures: Final = Failures(runtime, "read the change feed")
        self._close_count: Final = runtime.close_count()
        self._refusals = 0
        """The number of `RESYNC` replies since the last success. The client moves to the next node after each."""

    @property
    def is_ended(self) -> bool:
        """True if the client has been closed since this feed was created."""
        return self._runtime.close_count() != self._close_count

    @abstractmethod
    async def poll(self) -> T | None:
        """Send one request, and return a true value if there is something new."""

    async def _read(self, *command: Word) -> list[Any] | None:
        """Return a reply; None after an error that a later request can overcome, or that the end has caused."""
        try:
            reply: list[Any] = await self._runtime.execute(*command)
        except Exception as error:
            if self.is_ended:  # closing a client breaks its requests in flight, with any exception
                return None
            if str(error).startswith("RESYNC"):
                self._refusals += 1
                return None
            if not is_transient(error):
                raise
            await self._runtime.sleep(self._failures.add(error))
            return None
        self._failures.clear()
        self._refusals = 0
        return reply


class PrefixFeed[AnyStr: (bytes, str)](Feed[Update[AnyStr]]):
    """The state and the changes of a prefix. It reads the state afresh only after `node_count` refusals."""

    def __init__(self, runtime: Runtime, prefix: AnyStr, node_count: int) -> None:
        super().__init__(runtime)
        self._node_count: Final = node_count
        self._mirror: Mirror[AnyStr] = Mirror(prefix)
        self._cursor: Word = "INITIAL"
        self._changes: list[Change[AnyStr]] = []
        self._is_reset = True

    async def poll(self) -> Update[AnyStr] | None:
        """Send one request, and return an update if the copy is complete and has changed."""
        mirror = self._mirror
        reply = await self._read("CHANGES", self._cursor, "PREFIX", mirror.prefix, "BLOCK", BLOCK_MS)
        if reply is None:
            if self._refusals >= self._node_count:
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


class LeaderFeed(Feed[bool]):
    """The leader of an election. It reads the key after each change, because `INITIAL` would scan the database."""

    def __init__(self, runtime: Runtime, name: str) -> None:
        super().__init__(runtime)
        self.leader: Leader | None = None
        self._key: Final = f"{name}:owner"
        self._cursor: Word | None = None
        self._is_current = False
        self._has_reported = False

    async def poll(self) -> bool:
        """Send one request, and return True if it has set `leader` for the first time or has changed it."""
        if self._cursor is None or self._is_current:
            await self._wait_for_change()
        elif reply := await self._read("MGET", self._key):
            previous, self.leader = self.leader, _leader_of(self._key, reply[0])
            is_new = self.leader != previous or not self._has_reported
            self._is_current = self._has_reported = True
            return is_new
        return False

    async def _wait_for_change(self) -> None:
        position = ("$", "WITHCURSOR") if self._cursor is None else (self._cursor, "BLOCK", BLOCK_MS)
        if reply := await self._read("CHANGES", *position, "PREFIX", self._key):
            self._cursor = reply[0]
            self._is_current &= not reply[1]
        elif self._refusals:
            self._cursor, self._is_current = None, False
