"""Random retransmission of client requests, as by a client that does not know whether its request arrived."""

import math
import random
from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from simulator.clients.requests import Attempt, Outcome
from simulator.network.scheduler import Scheduler

Send: TypeAlias = Callable[[float, Attempt], None]
"""Callback that retransmits an attempt at the given time."""

_AFTER_S: Final = (0.0002, 2.0)
"""Range of the retransmission delay in seconds. It is log-uniform, to cover both before the reply and long after it."""
_ATTEMPTS_MAX: Final = 3
"""Maximum number of attempts per request that may be retransmitted; it bounds the traffic, whatever replicas reply."""


class Repeats:
    """Retransmission policy: a fraction `share` of attempts is sent twice.

    `sent` counts completed retransmissions and `due` those that are still scheduled.
    """

    def __init__(self, share: float, rng: random.Random, scheduler: Scheduler) -> None:
        self._share: Final = share
        self._rng: Final = rng
        self._scheduler: Final = scheduler
        self.due = 0
        self.sent = 0

    def plan(self, now: float, attempt: Attempt, send: Send) -> None:
        """Schedule, with probability `share`, a retransmission of an attempt that has just been sent."""
        if len(attempt.request.attempts) <= _ATTEMPTS_MAX and self._rng.random() < self._share:
            self.due += 1
            shortest, longest = _AFTER_S
            after_s = shortest * math.pow(longest / shortest, self._rng.random())
            self._scheduler.at(now + after_s, lambda then: self._send_if_needed(then, attempt, send))

    def one_of[T](self, choices: Sequence[T]) -> T:
        """Pick the target of a retransmission at random."""
        return self._rng.choice(choices)

    def _send_if_needed(self, now: float, attempt: Attempt, send: Send) -> None:
        """Retransmit if the attempt is pending or `ok` (its reply may have been lost); a rejected one was retried
        already.
        """
        self.due -= 1
        if attempt.outcome in {Outcome.WAITING, Outcome.OK}:
            self.sent += 1
            send(now, attempt)
