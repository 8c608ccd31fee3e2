"""The client's side of a lock: waiting in the queue, renewing the lease, and noticing its loss."""

import itertools
import math
import os
import socket
import uuid
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import redis

from typed_raft.client.errors import (
    KeyConflictError,
    LockCancelledError,
    LockLostError,
    LockTimeoutError,
    UnavailableError,
    is_transient,
)
from typed_raft.client.failover import RETRY_PAUSE_S
from typed_raft.client.failures import Failures
from typed_raft.client.lock_scripts import JOIN, LEAVE, PROCLAIM, RENEW, STAY, WAITERS
from typed_raft.client.registry import Registry
from typed_raft.client.renewed import REQUEST_TIMEOUT_S_MIN, Renewed
from typed_raft.client.runtime import Runtime, Word, log

CLOCK_ERROR_S: Final = 0.2
"""Allowance for a step of cluster time when the leader changes."""
CLOCK_DRIFT: Final = 0.02
"""Allowance for the difference between the rates of the holder's clock and the cluster's."""
STOP_POLL_S: Final = 0.1


class Waiter(NamedTuple):
    """A contender that waits for a lock or leadership: its fencing token and its value."""

    token: int
    value: str


async def read_waiters(runtime: Runtime, name: str) -> list[Waiter]:
    """Return the waiters of a lock, in order."""
    reply = await runtime.execute("EVAL", WAITERS, 1, f"{name}:queue", name)
    return [Waiter(int(token), value.decode("utf-8", "surrogateescape")) for token, value in reply]


def process_name() -> str:
    """Return the default value of a lock's contender."""
    return f"{socket.gethostname()}:{os.getpid()}"


class Contender(Renewed):
    """One attempt to acquire a lock, and the lease that results. Its random ID makes every request repeatable.

    The background task also does the waiting, so that the caller can be interrupted or cancelled at any moment.
    """

    def __init__(self, registry: Registry, name: str, ttl_s: float, value: str = "") -> None:
        super().__init__(registry, name, ttl_s)
        self.token = 0
        self._id: Final = uuid.uuid4().hex
        self._value: Final = value
        self._revisions: Final = itertools.count(1)
        self._valid_s: Final = ttl_s * (1 - CLOCK_DRIFT) - CLOCK_ERROR_S
        """The time from sending a successful request during which no other contender can hold the lock."""
        self._valid_until: float | None = None
        self._replacements = 0
        """The runtime's count from before the lease was granted. A restored cluster may not know of the lease."""
        self._place_s = ttl_s
        """The TTL of the place in the queue, which is longer in a long queue."""
        self._wait_until = math.inf
        self._decided: Final = self._runtime.signal()
        self._errors: Final[list[Exception]] = []
        """The error for `acquire`. It is removed when raised, or its traceback would keep the `Lease` alive."""
        self._unanswered = 0
        """The number of `JOIN` and `STAY` requests that may still execute."""
        self._is_blocked = False
        self._is_lost = False
        """True if the lease has ended before any release. A later release does not hide that."""

    @property
    def remaining_s(self) -> float:
        """The time for which the lock is certain to be held, by the local clock; 0 once it is lost or released."""
        if self._valid_until is None or self.is_inherited:
            return 0
        if (remaining_s := self._valid_until - self._runtime.now()) <= 0 or self._is_replaced:
            self.end()  # final, even if a renewal is about to succeed
        return 0 if self._is_ended else remaining_s

    @property
    def _is_replaced(self) -> bool:
        return self._replacements != self._runtime.replacements()

    def end(self, *, is_released: bool = False) -> None:
        """Stop the waiting and the renewals."""
        if not self._is_ended:
            self._is_lost = not is_released or self._runtime.now() >= (self._valid_until or math.inf)
        super().end(is_released=is_released)
        if not self.is_inherited:
            self._decided.set()

    async def acquire(self, timeout_s: float | None, is_stopped: Callable[[], bool] | None = None) -> None:
        """Wait for the lock, and start renewing it. After any exception, the place in the queue is given up."""
        if timeout_s is not None and not timeout_s >= 0:
            raise ValueError(f"timeout_s must be None or at least 0, not {timeout_s}.")
        self._wait_until = self._deadline(timeout_s)
        try:
            await self._wait_for_decision(is_stopped)
        except GeneratorExit:  # a task of a closed event loop cannot send anything
            raise
        except BaseException:
            await self._abandon()
            raise

    async def wait_lost(self, timeout_s: float | None) -> bool:
        """Return True as soon as the lease has ended, or False after `timeout_s`."""
        deadline = self._deadline(timeout_s)
        while remaining_s := self.remaining_s:
            if (left_s := deadline - self._runtime.now()) <= 0:
                return False
            await self._ended.wait(min(remaining_s, left_s, 1))  # the wait's own clock stops in a system suspend
        return True

    def on_lost(self, callback: Callable[[], object]) -> None:
        """Call `callback` when the lease ends without a release. It gets its own task: a renewal can block too long."""
        if not callable(callback):
            raise TypeError(f"callback must be callable, not {callback!r}.")
        self._runtime.spawn(self._report_loss(callback))

    async def proclaim(self, value: str) -> None:
        """Change the holder's value, retrying while the lease lasts; raises LockLostError."""
        revision, failures = next(self._revisions), Failures(self._runtime, f"change the value of {self._name!r}")
        while self.remaining_s:
            try:
                if await self._run_script(PROCLAIM, self.token, revision, value):
                    return
                self.end()
            except redis.RedisError as error:
                if not is_transient(error):
                    raise
                await self._ended.wait(failures.add(error))
        raise self._loss()

    async def exit(self, error: BaseException | None) -> None:
        """Release at the end of a `with` block; raises LockLostError after a loss, unless the block has failed."""
        was_lost = not self.remaining_s and not self._is_released
        await self.release()
        if was_lost and error is None:
            raise self._loss()

    def _loss(self) -> LockLostError:
        reason = "belongs to the parent process" if self.is_inherited else "was lost"
        return LockLostError(f"The lease on {self._name!r} with token {self.token} {reason}.")

    async def _wait_for_decision(self, is_stopped: Callable[[], bool] | None) -> None:
        if not (is_stopped and is_stopped()):
            self._start()
            while not await self._decided.wait(STOP_POLL_S if is_stopped else self._ttl_s):
                if is_stopped and is_stopped():
                    break
        if self._errors:
            raise self._errors.pop()
        if self._valid_until is None:
            raise LockCancelledError(f"The wait for {self._name!r} was stopped, or its client was closed.")

    async def _report_loss(self, callback: Callable[[], object]) -> None:
        await self.wait_lost(None)
        if self._is_lost or not self._is_released:
            try:
                await self._runtime.call(callback)
            except Exception:  # noqa: BLE001  # the application's code
                log.exception("The on_lost callback of %r has failed.", self._name)

    async def _run_script(self, script: str, *arguments: Word, timeout_s: float | None = None) -> Any:  # noqa: ANN401  # any reply
        command = "EVAL", script, 1, f"{self._name}:queue", self._name, self._id, self._ttl_ms, *arguments
        reply = await self._runtime.execute(*command, timeout_s=timeout_s or self._request_timeout_s)
        if isinstance(reply, bytes):
            key = reply.decode("utf-8", "replace")
            raise KeyConflictError(
                f"The lock {self._name!r} needs the key {key!r}, which a lock has not written: "
                f"choose another name, such as {'lock:' + self._name!r}."
            )
        return reply

    @property
    def _request_timeout_s(self) -> float:
        return max(REQUEST_TIMEOUT_S_MIN, self._place_s / 5)

    async def _work(self) -> None:
        try:
            await self._wait_for_turn()
        except Exception as error:  # noqa: BLE001  # `acquire` raises it
            if not self._is_ended:
                self._errors.append(error)
            return
        self._decided.set()
        if self._valid_until is not None:
            await self._keep_renewing()

    async def _wait_for_turn(self) -> None:
        now, failures = self._runtime.now, Failures(self._runtime, f"wait for {self._name!r}")
        taken_until = -math.inf
        while not self._is_ended:
            cause, timeout_s = None, self._request_timeout_s * failures.factor
            try:
                predecessor_s = await self._enter(timeout_s)
                if self._valid_until is not None:
                    return
                taken_until = now() + predecessor_s
                # A release wakes this contender. Otherwise it returns to renew, or when its predecessor expires.
                wait_s = min(predecessor_s, self._place_s / 4, self._wait_until - now())
                if wait_s > 0:
                    await self._block(wait_s, timeout_s)
                    failures.clear()
                    continue
                if not predecessor_s:
                    raise UnavailableError("the reply took longer than the lease lasts; consider a longer ttl_s")
            except redis.RedisError as error:
                if not is_transient(error) or self._is_ended:
                    raise
                cause = error
                await self._ended.wait(max(0, min(failures.add(error), self._wait_until - now())))
            if now() >= self._wait_until:
                if cause and now() >= taken_until:
                    raise UnavailableError(f"Could not find out if {self._name!r} is free: {cause}") from cause
                raise LockTimeoutError(f"{self._name!r} was not acquired in time.") from cause

    async def _enter(self, timeout_s: float) -> float:
        """Join the queue or keep the place in it; return the seconds until the predecessor expires, if there is one."""
        sent_at, self._replacements = self._runtime.now(), self._runtime.replacements()
        self._unanswered += 1
        try:
            if self._is_ended:  # checked after counting, so that a release either prevents this request or undoes it
                raise UnavailableError
            script = STAY if self.token else JOIN
            token, predecessor_ms, place_ms = await self._run_script(
                script, self._value, self.token, timeout_s=timeout_s
            )
        except (redis.RedisError, KeyConflictError) as error:
            if isinstance(error, UnavailableError) or not is_transient(error):
                self._unanswered -= 1
            raise
        self.token, self._place_s = int(token), place_ms / 1000
        self._unanswered -= 1
        if self._is_replaced:
            raise UnavailableError("the cluster was replaced during the request")
        if predecessor_ms >= 0:
            return (int(predecessor_ms) + 1) / 1000
        if self._runtime.now() < sent_at + self._valid_s and not self._is_ended:
            self._valid_until = sent_at + self._valid_s
        return 0

    async def _block(self, wait_s: float, timeout_s: float) -> None:
        self._is_blocked = True
        try:
            if not self._is_ended:
                command = "BLPOP", f"{self._name}:wake:{self._id}", f"{wait_s + 0.002:.3f}"
                await self._runtime.execute(*command, timeout_s=timeout_s)
        finally:
            self._is_blocked = False

    async def _keep_renewing(self) -> None:
        failures = Failures(self._runtime, f"renew the lease on {self._name!r}")
        pause_s, is_held = self._until_renewal_s(), True
        while not await self._ended.wait(pause_s) and self.remaining_s:
            sent_at = self._runtime.now()
            try:
                # The timeout is short enough to try another node before the lease ends.
                is_held = await self._run_script(RENEW, self.token, timeout_s=max(0.5, self._ttl_s / 5))
            except redis.RedisError as error:
                failures.add(error)
                pause_s = RETRY_PAUSE_S
                continue
            if not (is_held and self.remaining_s):
                break
            self._valid_until = sent_at + self._valid_s
            failures.clear()
            pause_s = self._until_renewal_s()
        has_expired = not is_held or self._runtime.now() >= (self._valid_until or 0)
        if (has_expired or self._is_replaced) and (self._is_lost or not self._is_released):
            log.warning("%s", self._loss())
        if has_expired and not self._is_released:
            self._registry.discard(self)

    def _until_renewal_s(self) -> float:
        return max(0, self.remaining_s - self._valid_s + self._ttl_s / 4)

    async def _delete(self) -> None:
        is_unanswered = self._unanswered > 0  # read before the token, which `_enter` writes first
        if not (is_unanswered or self.token):
            return
        try:
            last_token = await self._run_script(LEAVE, int(is_unanswered), int(self._is_blocked), 1)
        except redis.exceptions.OutOfMemoryError:
            last_token = await self._run_script(LEAVE, 0, 0, 0)
        if last_token:
            await self._registry.retire(self._name, last_token)
