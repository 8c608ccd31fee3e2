"""The `unseat` event: isolates or pauses the leader, then each successor just after its election, for a while each."""

import random
from collections.abc import Callable
from functools import partial
from typing import Final, assert_never

from simulator.network.scheduler import Scheduler
from simulator.scenarios.events import (
    AnyEvent,
    PartEnd,
    PartHard,
    PartLeader,
    PartOneway,
    Pause,
    Resume,
    Unseat,
)
from simulator.scenarios.ids import NodeId

_ASKED_FOR: Final = 1.5
"""Period over which extra client requests are spread, as a multiple of the time for which a leader is isolated."""
_ASK_IT: Final = 0.7
"""Share of the extra requests that is sent to the isolated leader, as by clients that still take it for the leader."""


class Unseating:
    """Executes an `unseat` event: deposes the current leader and each new one, up to `times` leaders.

    `happen` executes an event as if it were configured for that time, `leader` returns the current leader, and `ask`
    makes a client send a request to a replica.
    """

    def __init__(
        self,
        scheduler: Scheduler,
        rng: random.Random,
        *,
        happen: Callable[[float, AnyEvent], None],
        leader: Callable[[], NodeId | None],
        ask: Callable[[float, NodeId | None], None],
    ) -> None:
        self._scheduler: Final = scheduler
        self._rng: Final = rng
        self._happen: Final = happen
        self._leader: Final = leader
        self._ask: Final = ask
        self._order: Unseat | None = None
        self._left = 0
        self._pending = 0
        self._reigns = 0
        self._epoch = 0

    @property
    def is_on(self) -> bool:
        """True while more leaders are to be deposed, or tasks scheduled by this event are pending."""
        return self._left > 0 or self._pending > 0

    def set(self, now: float, order: Unseat) -> None:
        """Start deposing leaders as `order` specifies, replacing any earlier `unseat` event."""
        self.end()
        if order.times:
            self._order, self._left = order, order.times
            leader = self._leader()
            if leader is not None:
                self.leads(now, leader)

    def end(self) -> None:
        """Stop deposing leaders; a leader that is currently isolated or paused stays so."""
        self._order, self._left, self._pending = None, 0, 0
        self._epoch += 1

    def leads(self, now: float, leader: NodeId) -> None:
        """Schedule the isolation of a leader that was just elected, or that still leads after its last isolation."""
        order = self._order
        if order is not None and self._left:
            self._left -= 1
            self._reigns += 1
            self._later(now, order.after_ms * self._rng.random(), partial(self._strike, order, leader, self._reigns))

    def _strike(self, order: Unseat, leader: NodeId, leader_term: int, now: float) -> None:
        """Isolate or pause the leader for a random time, during which some clients keep sending requests to it."""
        self._happen(now, self._taken_away(now, order, leader))
        away_ms = order.lasts_ms * self._rng.random()
        for _ in range(order.flood):
            whom = leader if self._rng.random() < _ASK_IT else None
            self._later(now, away_ms * _ASKED_FOR * self._rng.random(), partial(self._ask_of, whom))
        self._later(now, away_ms, partial(self._give_back, leader, leader_term))

    def _ask_of(self, whom: NodeId | None, now: float) -> None:
        self._ask(now, whom)

    def _taken_away(self, now: float, order: Unseat, leader: NodeId) -> AnyEvent:
        match order.way:
            case "split":
                return PartLeader(time=now, replica=leader)
            case "hard":
                return PartHard(time=now)
            case "oneway":
                return PartOneway(time=now, replica=leader, direction=self._rng.choice(("send_only", "receive_only")))
            case "pause":
                return Pause(time=now, replica=leader, stops_clock=order.stops_clock)
            case _:
                assert_never(order.way)

    def _give_back(self, leader: NodeId, leader_term: int, now: float) -> None:
        """End all partitions and pauses; if no other leader was elected meanwhile, the same leader is deposed again."""
        self._happen(now, PartEnd(time=now))
        self._happen(now, Resume(time=now))
        if leader_term == self._reigns:
            self.leads(now, leader)

    def _later(self, now: float, ms: float, task: Callable[[float], None]) -> None:
        """Run `task` after `ms` milliseconds, unless the event has been ended or replaced by then."""
        epoch = self._epoch
        self._pending += 1

        def unless_ended(then: float) -> None:
            if self._epoch == epoch:
                self._pending -= 1
                task(then)

        self._scheduler.at(now + ms / 1000, unless_ended)
