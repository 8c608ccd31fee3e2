"""The leases of one client in one process, and the removal of the token counters that its locks leave behind."""

import asyncio
import os
import threading
from itertools import islice
from typing import Final, Protocol
from weakref import WeakValueDictionary

import redis

from typed_raft.client.errors import is_transient
from typed_raft.client.lock_scripts import COUNTER_KEPT_MS, RETIRE
from typed_raft.client.runtime import Runtime, log

CLOSING_TIMEOUT_S: Final = 2.0
"""Maximum time for which closing a client tries to reach the cluster."""
UNREACHABLE_MAX: Final = 2
"""Number of clients that may wait that long in vain at an exit. The leases of the others then expire."""
_RETIRED_AT_ONCE: Final = 100


class Member(Protocol):
    """A lease or an ephemeral key."""

    is_in_block: bool

    def end(self, *, is_released: bool = False) -> None:
        """Stop the renewals."""

    async def leave(self, timeout_s: float) -> bool:
        """Delete the keys; return False if the cluster was not reached within `timeout_s`."""


class Registry:
    """The members that closing a client must release. While there are any, or counters to delete, it has a task.

    It takes no blocking lock, because its methods run in signal handlers.
    """

    def __init__(self, runtime: Runtime) -> None:
        self.runtime: Final = runtime
        self._members: Final[set[Member]] = set()
        self._counters: Final[dict[str, tuple[float, int]]] = {}
        """By lock name, the time at which to delete the counter, and its last token; in the order of that time."""
        self._running: Final = threading.Lock()
        self._wakeup = runtime.signal()
        self._is_closed = False

    def add(self, member: Member) -> None:
        """Register a member. A closed client can be used again, as in redis-py."""
        self._is_closed = False
        self._members.add(member)
        self._start()

    def discard(self, member: Member) -> None:
        """Remove a member, if it is registered."""
        self._members.discard(member)

    async def retire(self, name: str, token: int) -> None:
        """Delete a lock's counter after a delay, so that a lock in frequent use keeps it."""
        self._counters.pop(name, None)
        self._counters[name] = self.runtime.now() + COUNTER_KEPT_MS / 1000, token
        if self._is_closed:
            await self._delete_counters()
        else:
            self._start()

    async def close(self, *, is_exiting: bool = False, is_reachable: bool = True) -> bool:
        """End all members, and delete their keys if the cluster `is_reachable`. Return False if it is not.

        A member in a `with` block may still be in use. Unless the process exits, its keys stay until the block ends.
        """
        members = self._members.copy()
        for member in members:
            member.end(is_released=is_exiting)
        for member in members:
            if is_reachable and (is_exiting or not member.is_in_block):
                is_reachable = await member.leave(CLOSING_TIMEOUT_S)
            self.discard(member)
        self._is_closed = True
        if is_reachable:
            is_reachable = await self._delete_counters()
        elif members:
            log.warning("The cluster is unreachable, so the leases of this client will expire instead of ending now.")
        self._counters.clear()
        self._wakeup.set()
        return is_reachable

    def _start(self) -> None:
        if not self._running.locked():
            self.runtime.spawn(self._run())

    async def _run(self) -> None:
        if not self._running.acquire(blocking=False):
            return
        try:
            while self._members or self._counters:
                self._wakeup = self.runtime.signal()
                if not await self._wakeup.wait(1):
                    await self._delete_counters(due_at=self.runtime.now())
        except asyncio.CancelledError:  # the event loop is shutting down
            await self.close()
            raise
        finally:
            self._running.release()
        if self._members or self._counters:  # added by another thread since the last check
            self._start()

    async def _delete_counters(self, due_at: float = float("inf")) -> bool:
        """Return False if the cluster was not reached."""
        due = iter([(name, entry) for name, entry in self._counters.copy().items() if entry[0] <= due_at])
        while batch := dict(islice(due, _RETIRED_AT_ONCE)):
            words = *(f"{name}:token" for name in batch), *(str(token) for _, token in batch.values())
            try:
                await self.runtime.execute("EVAL", RETIRE, len(batch), *words, timeout_s=CLOSING_TIMEOUT_S)
            except redis.RedisError as error:
                if is_transient(error):
                    return False
                log.warning("Could not delete the token counters of %d unused locks: %s", len(batch), error)
            for name, entry in batch.items():
                if self._counters.get(name) is entry:
                    self._counters.pop(name, None)
        return True


class Registries:
    """The registry of each client. A forked child starts without any, because the leases are its parent's."""

    def __init__(self) -> None:
        # A registry refers to its client, so the client's ID is not reused while the registry exists.
        self._by_client: Final[WeakValueDictionary[int, Registry]] = WeakValueDictionary()
        self._mutex = threading.RLock()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._mutex = threading.RLock()
        self._by_client.clear()

    def of(self, client: object, runtime: Runtime) -> Registry:
        """Return the registry of a client; a new one uses `runtime`."""
        with self._mutex:
            return self.find(client) or self._by_client.setdefault(id(client), Registry(runtime))

    def find(self, client: object) -> Registry | None:
        """Return the registry of a client, if it has one."""
        return self._by_client.get(id(client))

    async def close_on_exit(self) -> None:
        """Close all registries. The newest goes first, because its cluster is the most likely to be running."""
        with self._mutex:
            registries = list(self._by_client.values())
        unreachable = 0
        for registry in reversed(registries):
            unreachable += not await registry.close(is_exiting=True, is_reachable=unreachable < UNREACHABLE_MAX)
