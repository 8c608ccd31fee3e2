"""The client's side of a lock: waiting in the queue, renewing the lease, and noticing its loss."""

import math
import threading
import uuid
from typing import Any, Final

import redis

from typed_raft.client.errors import LockLostError, LockTimeoutError, UnavailableError, is_transient
from typed_raft.client.failover import RETRY_PAUSE_S
from typed_raft.client.lock_scripts import ENTER, LEAVE, RENEW
from typed_raft.client.runtime import Runtime, Word, log

TTL_S: Final = 10.0
CLOCK_ERROR_S: Final = 0.2
"""Allowance for a step of cluster time when the leader changes."""
CLOCK_DRIFT: Final = 0.02
"""Allowance for the difference between the rates of the holder's clock and the cluster's."""


def check_arguments(name: str, ttl_s: float) -> None:
    """Raise ValueError unless a lock can have this name and TTL."""
    if not (isinstance(name, str) and name):  # type: ignore[redundant-expr]  # for callers without a type checker
        raise ValueError(f"name must be a string that is not empty, not {name!r}.")
    if not 1 <= ttl_s <= 86_400:
        raise ValueError(f"ttl_s must be between 1 and 86400, not {ttl_s}.")


class Contender:
    """One attempt to acquire a lock, and the lease that results. Its random ID makes every request repeatable."""

    def __init__(self, runtime: Runtime, name: str, ttl_s: float) -> None:
        self.token = 0
        self._runtime: Final = runtime
        self._name: Final = name
        self._id: Final = uuid.uuid4().hex
        self._ttl_s: Final = ttl_s
        self._valid_s: Final = ttl_s * (1 - CLOCK_DRIFT) - CLOCK_ERROR_S
        """The time from sending a successful request during which no other contender can hold the lock."""
        self._renewal_s: Final = ttl_s / 4
        self._request_timeout_s: Final = max(0.5, ttl_s / 5)
        """Short enough to try another node before the lease ends."""
        self._valid_until = -math.inf
        self._mutex: Final = threading.Lock()
        """Makes a loss final: no renewal can pass between reading the clock and comparing it."""
        self._ended: Final = runtime.signal()
        self._unanswered = 0
        """The number of `ENTER` requests that may still execute."""
        self._has_entered = False
        self._is_released = False

    @property
    def remaining_s(self) -> float:
        """The time for which the lock is certain to be held, by the local clock; 0 once it is lost or released."""
        with self._mutex:
            return max(0, self._valid_until - self._runtime.now())

    async def acquire(self, value: str, timeout_s: float | None) -> None:
        """Wait for the lock, and start renewing it. After any exception, the place in the queue is given up."""
        if timeout_s is not None and not timeout_s >= 0:
            raise ValueError(f"timeout_s must be None or at least 0, not {timeout_s}.")
        try:
            await self._wait_for_turn(value, self._deadline(timeout_s))
            self._runtime.spawn(self._keep_renewing())
        except BaseException:
            await self.release()
            raise

    async def wait_lost(self, timeout_s: float | None) -> bool:
        """Return True as soon as the lease has ended, or False after `timeout_s`."""
        deadline = self._deadline(timeout_s)
        while remaining_s := self.remaining_s:
            if (left_s := deadline - self._runtime.now()) <= 0:
                return False
            await self._ended.wait(min(remaining_s, left_s, 1))  # the wait's own clock stops in a system suspend
        return True

    async def release(self) -> None:
        """End the lease, and leave the queue. If the cluster is unreachable for a TTL, the lease expires instead."""
        self._end()
        if not self._is_released and (self._has_entered or self._unanswered):
            self._is_released = True
            await self._runtime.shield(self._leave())

    async def exit(self, error: BaseException | None) -> None:
        """Release at the end of a `with` block; raises LockLostError after a loss, unless the block has failed."""
        was_lost = not self._is_released and not self.remaining_s
        await self.release()
        if was_lost and error is None:
            raise LockLostError(f"The lease on {self._name!r} with token {self.token} was lost.")

    def _deadline(self, timeout_s: float | None) -> float:
        return math.inf if timeout_s is None else self._runtime.now() + timeout_s

    async def _run(self, script: str, argument: Word) -> Any:  # noqa: ANN401  # any reply
        arguments = f"{self._name}:queue", self._name, self._id, round(self._ttl_s * 1000), argument
        return await self._runtime.execute("EVAL", script, 1, *arguments, timeout_s=self._request_timeout_s)

    async def _wait_for_turn(self, value: str, deadline: float) -> None:
        now = self._runtime.now
        while True:
            cause = None
            try:
                predecessor_s = await self._enter(value)
                if self.remaining_s:
                    return
                # A release wakes this contender. Otherwise it returns to renew, or when its predecessor expires.
                if (wait_s := min(predecessor_s, self._renewal_s, deadline - now())) > 0:
                    command = "BLPOP", f"{self._name}:wake:{self._id}", f"{wait_s + 0.002:.3f}"
                    await self._runtime.execute(*command, timeout_s=self._request_timeout_s)
                    continue
            except redis.RedisError as error:
                if not is_transient(error):
                    raise
                cause = error
                await self._runtime.sleep(RETRY_PAUSE_S)
            if now() >= deadline:
                raise LockTimeoutError(f"{self._name!r} was not acquired in time.") from cause

    async def _enter(self, value: str) -> float:
        """Join the queue or keep the place in it; return the seconds until the predecessor expires, if there is one."""
        sent_at = self._runtime.now()
        self._unanswered += 1
        try:
            token, predecessor_ms = await self._run(ENTER, value)
        except redis.RedisError as error:
            if isinstance(error, UnavailableError) or not is_transient(error):
                self._unanswered -= 1
            raise
        self._unanswered -= 1
        self._has_entered, self.token = True, int(token)
        if predecessor_ms < 0:
            self._valid_until = sent_at + self._valid_s
            return 0
        return (int(predecessor_ms) + 1) / 1000

    async def _keep_renewing(self) -> None:
        try:
            pause_s = self._until_renewal_s()
            while not await self._ended.wait(pause_s) and self.remaining_s:
                pause_s = self._until_renewal_s() if await self._renew() else RETRY_PAUSE_S
        finally:
            self._end()

    def _until_renewal_s(self) -> float:
        return max(0, self.remaining_s - self._valid_s + self._renewal_s)

    async def _renew(self) -> bool:
        """Send one renewal, and return True if it has extended the lease."""
        sent_at = self._runtime.now()
        try:
            is_held = await self._run(RENEW, self.token)
        except redis.RedisError as error:
            log.info("Could not renew the lease on %r: %s", self._name, error)
            return False
        with self._mutex:
            if is_held and self._runtime.now() < self._valid_until:
                self._valid_until = sent_at + self._valid_s
                return True
        self._end()
        return False

    def _end(self) -> None:
        with self._mutex:
            self._valid_until = -math.inf
        self._ended.set()

    async def _leave(self) -> None:
        deadline = self._deadline(self._ttl_s)
        while True:
            try:
                await self._run(LEAVE, int(self._unanswered > 0))
            except redis.RedisError as error:
                if is_transient(error) and self._runtime.now() < deadline:
                    await self._runtime.sleep(RETRY_PAUSE_S)
                    continue
                log.warning("Could not release %r, so its lease will expire: %s", self._name, error)
            return
