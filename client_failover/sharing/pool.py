"""The shared connections of the clients with one login, database and protocol, for their reads or for their writes."""

import math
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple, TypeAlias

from client_failover.connection import Phase
from client_failover.driver import Application, Driver
from client_failover.requests import RUN_CHARACTERS_MAX, RUN_COMMANDS_MAX
from client_failover.sharing.circuits import Surroundings
from client_failover.sharing.shared import Handback, Share, SharedConnection
from messages.ids import Instant
from protocol.batch_wait import BatchWait


class Pace(NamedTuple):
    """The number of runs that are normally in flight, and the base time of a `BatchWait` before each."""

    in_flight: int
    wait_s: float


WRITES: Final = Pace(1, 0.001)
"""A log entry costs as much as dozens of commands, so all clients that keep writing should share each."""
READS: Final = Pace(2, 0.0)
CONNECTIONS_MAX: Final = 6
SLOW_S: Final = 0.03
"""Seconds after which a run no longer counts as in flight, so that a slow one holds up no later requests."""
REFUSED_S: Final = 10.0
"""Seconds for which clients use their own connections after a shared one was refused, as at a limit of sessions."""
OLD_LOGIN_S: Final = 600.0
"""Seconds for which a refused login is remembered after the last request of a client that still has it."""

Connect: TypeAlias = Callable[[Application], Driver[SharedConnection]]


class Pool:
    """The queue of the shares that wait for a connection. Those that arrive while runs are in flight form the next."""

    def __init__(self, surroundings: Surroundings, connect: Connect, pace: Pace) -> None:
        self._in_flight_max: Final = pace.in_flight
        self._batch_wait: Final = BatchWait(pace.wait_s)
        self._surroundings: Final = surroundings
        self._loop: Final = surroundings.loop
        self._connect: Final = connect
        self._waiting: Final[deque[Share]] = deque()
        self._members: Final[list[_Member]] = []
        self._will_send = self._has_one_client = False
        self._timer_at = math.inf
        self._refused_until = self._login_refused_at = self._kept_until = -math.inf

    @property
    def connections(self) -> int:
        """The number of shared connections, including those that are closing their sessions."""
        return len(self._members)

    @property
    def is_unused(self) -> bool:
        """True if nothing would be lost with this object."""
        return not (self._members or self._waiting) and self._loop.time() >= max(self._refused_until, self._kept_until)

    def admits(self, connected_at: float, now: float) -> bool:
        """Return True if a client that has connected at that time may add shares.

        One that is older than a refused login may not: a node delays each further attempt, and logs it as an attack.
        """
        if connected_at <= self._login_refused_at:
            self._kept_until = now + OLD_LOGIN_S
            return False
        return now >= self._refused_until

    def add(self, share: Share, now: float, *, may_send: bool) -> None:
        """Queue a share, to be sent with those that arrive in the same iteration of the loop.

        With `may_send`, a client that seems to be the only one does not wait for that, and may be woken at once.
        """
        self._waiting.append(share)
        if self._batch_wait.is_on:
            self._batch_wait.update(Instant(now), arrived=1)
        if not self._will_send:
            if may_send and self._has_one_client and not (self._members and self._members[0].core.requests):
                self._send()
            else:
                self._send_soon()

    def discard(self, share: Share) -> None:
        """Withdraw a share that needs no waking. If it still waits, it is dropped, or an outage would pile them up."""
        if share.on_withdrawal is None:
            with suppress(ValueError):  # the pool was abandoned
                self._waiting.remove(share)
        share.withdraw()

    def connections_for(self, share: Share) -> list[SharedConnection]:
        """Return the connection that has a share; or all of them, if the share still waits for one."""
        cores = [member.core for member in self._members]
        return [core for core in cores if core.has(share)] or cores

    def close_idle(self, idle_s: float) -> None:
        """Close the connections that have had no request for some seconds."""
        for member in tuple(self._members):
            if member.core.is_done:  # after an unexpected error, which skips the usual report
                self._on_progress(member)
            elif member.is_free and self._loop.time() >= member.started_at + idle_s:
                member.driver.end()

    def abandon(self) -> None:
        """Drop all connections and requests at once."""
        self._waiting.clear()
        for member in tuple(self._members):
            member.driver.abandon()

    def _send_soon(self) -> None:
        if self._waiting and not self._will_send:
            self._will_send = True
            self._loop.call_soon(self._send)

    def _send(self) -> None:
        self._will_send, now = False, Instant(self._loop.time())
        self._batch_wait.update(now)
        if self._batch_wait.is_on:
            self._send_by(self._batch_wait.next_update_at(now))
            return
        while self._waiting and (member := self._next_member(now)) is not None:
            member.start(self._take_run(), now)

    def _next_member(self, now: float) -> _Member | None:
        """Return the connection for the next run; None if that has to wait."""
        if len(self._members) == 1 and self._members[0].is_free:
            return self._members[0]
        recent = [each.started_at for each in self._members if each.core.requests and now < each.started_at + SLOW_S]
        if len(recent) >= self._in_flight_max:
            self._send_by(min(recent) + SLOW_S)
            return None
        member = next((each for each in self._members if each.is_free), None)
        if member is None and len(self._members) < CONNECTIONS_MAX:
            self._members.append(member := _Member(self._connect, self._on_progress))
        return member

    def _send_by(self, when: float) -> None:
        if when < self._timer_at:
            self._timer_at = when
            self._loop.call_at(when, self._on_timer)

    def _on_timer(self) -> None:
        self._timer_at = math.inf
        self._send_soon()

    def _take_run(self) -> list[Share]:
        waiting = self._waiting
        shares = [waiting.popleft()]
        commands, characters = len(shares[0].requests), shares[0].characters
        while waiting:
            commands, characters = commands + len(waiting[0].requests), characters + waiting[0].characters
            if commands > RUN_COMMANDS_MAX or characters > RUN_CHARACTERS_MAX:
                break
            shares.append(waiting.popleft())
        self._has_one_client = len(shares) == 1
        return shares

    def _on_progress(self, member: _Member) -> None:
        core = member.core
        finished = core.take_finished()
        if core.is_done and member in self._members:
            self._members.remove(member)
            if core.failure is not None and core.failure.unanswered:
                finished += self._on_failure(core)
        if finished and not core.requests:
            self._batch_wait.begin(answered=member.clients, waiting=len(self._waiting))
        for share in finished:
            self._surroundings.isolated(share.wake)
        if not core.requests:
            self._send_soon()

    def _on_failure(self, core: SharedConnection) -> list[Share]:
        """Hand back the waiting shares too, because the next connection would probably fail in the same way."""
        if core.was_refused:
            self._refused_until = self._loop.time() + REFUSED_S
            if not core.node.is_authenticated:
                self._login_refused_at = self._loop.time()
                self._kept_until = self._login_refused_at + OLD_LOGIN_S
        shares = list(self._waiting)
        self._waiting.clear()
        for share in shares:
            share.hand_back(Handback())
        return shares


class _Member:
    """A shared connection of a pool, and its driver's `Application`. The replies go to the shares instead."""

    def __init__(self, connect: Connect, on_progress: Callable[[_Member], None]) -> None:
        self._on_progress: Final = on_progress
        self.driver: Final = connect(self)
        self.core: Final = self.driver.core
        self.started_at = -math.inf
        self.clients = 0
        """The number of shares in its latest run."""

    @property
    def is_free(self) -> bool:
        return not self.core.requests and self.core.phase is Phase.OPEN

    def start(self, shares: list[Share], now: float) -> None:
        self.started_at, self.clients = now, len(shares)
        for share in shares:
            share.on_withdrawal = self._on_withdrawal
        self.driver.submit(self.core.interleave(shares))

    def _on_withdrawal(self) -> None:
        self.core.cancel_withdrawn()
        self.driver.wake()

    def deliver(self, data: bytes, /) -> None:
        pass

    def close(self, reason: str, /) -> None:
        pass

    def on_progress(self) -> None:
        self._on_progress(self)
