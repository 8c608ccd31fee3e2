"""The life cycle that leases and ephemeral keys share: renewal in the background, until a release of any kind."""

import math
import os
import weakref
from abc import ABC, abstractmethod
from typing import Final

import redis

from typed_raft.client.errors import is_transient
from typed_raft.client.failures import Failures
from typed_raft.client.registry import Registry
from typed_raft.client.runtime import log

TTL_S: Final = 10.0
REQUEST_TIMEOUT_S_MIN: Final = 2.0
"""Minimum timeout of a request that is not urgent. A timeout closes connections, which adds to an overload."""


def check_arguments(name: str, ttl_s: float) -> None:
    """Raise ValueError unless a lock or an ephemeral key can have this name and TTL."""
    if not (isinstance(name, str) and name):  # type: ignore[redundant-expr]  # for callers without a type checker
        raise ValueError(f"name must be a string that is not empty, not {name!r}.")
    if not 1 <= ttl_s <= 86_400:
        raise ValueError(f"ttl_s must be between 1 and 86400, not {ttl_s}.")


class Renewed(ABC):
    """Keys with a TTL that a background task renews. They belong to the process that created them.

    No method takes a lock, so all are safe in signal handlers. Each flag changes in only one direction.
    """

    def __init__(self, registry: Registry, name: str, ttl_s: float) -> None:
        self.is_in_block = False
        self._registry: Final = registry
        self._runtime: Final = registry.runtime
        self._name: Final = name
        self._ttl_s: Final = ttl_s
        self._ttl_ms: Final = round(ttl_s * 1000)
        self._pid: Final = os.getpid()
        self._ended: Final = self._runtime.signal()
        self._is_ended = False
        self._is_released = False
        self._is_dropped = False
        self._has_left = False

    @property
    def is_inherited(self) -> bool:
        """True in a forked child."""
        return self._pid != os.getpid()

    def release_with(self, handle: object) -> None:
        """Release in the background when `handle` is garbage-collected."""
        weakref.finalize(handle, self._drop).atexit = False

    def end(self, *, is_released: bool = False) -> None:
        """Stop the renewals."""
        self._is_released |= is_released
        self._is_ended = True
        if not self.is_inherited:
            self._ended.set()

    async def release(self) -> None:
        """Stop the renewals, and delete the keys. If the cluster is unreachable for a TTL, they expire instead."""
        self.end(is_released=True)
        self.is_in_block = False
        if not (self.is_inherited or self._has_left):
            await self._runtime.shield(self._leave_or_expire)

    async def leave(self, timeout_s: float) -> bool:
        """Delete the keys; return False if the cluster was not reached within `timeout_s`."""
        deadline, failures = self._deadline(timeout_s), Failures(self._runtime, f"release {self._name!r}")
        while not self._has_left:
            try:
                await self._delete()
            except redis.RedisError as error:
                pause_s = failures.add(error)
                if is_transient(error):
                    if self._runtime.now() >= deadline:
                        return False
                    await self._runtime.sleep(pause_s)
                    continue
            self._has_left = True
        self._registry.discard(self)
        return True

    @abstractmethod
    async def _work(self) -> None:
        """Renew the keys until `end` is called, or until they are lost."""

    @abstractmethod
    async def _delete(self) -> None:
        """Send one request that deletes the keys."""

    def _start(self) -> None:
        self._registry.add(self)
        self._runtime.spawn(self._run())

    async def _run(self) -> None:
        try:
            await self._work()
        except Exception:
            if not self._is_ended:  # closing a client breaks its requests in flight, with any exception
                raise
        finally:
            self.end()
        if self._is_dropped:
            log.warning("Releasing %r, because its object was garbage-collected: keep a reference to it.", self._name)
            await self._leave_or_expire()

    def _drop(self) -> None:
        # The garbage collector can interrupt any code, so the request is left to the background task.
        if not self._is_ended:
            self._is_dropped = True
            self.end(is_released=True)

    async def _leave_or_expire(self) -> None:
        await self.leave(self._ttl_s)
        self._has_left = True
        self._registry.discard(self)

    async def _abandon(self) -> None:
        """Like `release`, but only the first attempt delays the caller."""
        self.end(is_released=True)
        if not self.is_inherited:
            await self._runtime.shield(self._leave_soon)

    async def _leave_soon(self) -> None:
        if not await self.leave(0):
            self._runtime.spawn(self._leave_or_expire())

    def _deadline(self, timeout_s: float | None) -> float:
        return math.inf if timeout_s is None else self._runtime.now() + timeout_s
