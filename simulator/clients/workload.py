"""Client load of a run: the timing of requests and the mix of gets and puts."""

import random
from collections.abc import Callable
from typing import Final, Protocol

from simulator.clients.requests import Kind
from simulator.network.scheduler import Scheduler
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId

_BURST_CHECK_S: Final = 0.05


class RequestSource(Protocol):
    """Interface of a group of simulated clients that sends requests on demand."""

    @property
    def can_ask(self) -> bool:
        """True if at least one replica is alive to receive a request."""

    @property
    def in_flight(self) -> int:
        """Number of unanswered requests at replicas that are still alive."""

    def ask(self, now: float, kind: Kind, whom: NodeId | None = None) -> None:
        """Send a new request of this kind from one of the clients, to replica `whom` if given."""


class Workload:
    """Load generator: spreads requests evenly over the run, or in burst mode keeps a fixed number in flight."""

    def __init__(
        self,
        config: Config,
        clients: RequestSource,
        scheduler: Scheduler,
        rng: random.Random,
        finish: Callable[[float], None],
    ) -> None:
        self._config = config
        self._clients = clients
        self._scheduler = scheduler
        self._finish = finish
        gets: list[Kind] = ["get"] * config.gets
        puts: list[Kind] = ["put"] * (config.requests - config.gets)
        self._kinds = gets + puts
        self._rng = rng
        rng.shuffle(self._kinds)
        self._finishing = False

    @property
    def unsent(self) -> int:
        """Number of configured requests that have not been sent yet."""
        return len(self._kinds)

    def begin(self, now: float) -> None:
        """Start the load: send the first request, or fill the burst window."""
        if self._config.burst:
            self._check_burst(now)
        else:
            self._ask(now)

    def answered(self, now: float) -> None:
        """Refill the burst window after a reply, and schedule the end of the run once all requests are answered."""
        if not self._config.burst or self._finishing or now > self._last_time:
            return
        # A window for all requests never closes, even if Redis clients have further dialogues in flight.
        is_unbounded = self._config.burst >= self._config.requests
        while self._kinds and self._clients.can_ask and (is_unbounded or self._clients.in_flight < self._config.burst):
            self._clients.ask(now, self._kinds.pop())
        if not self._kinds and self._clients.in_flight == 0:
            self._finishing = True
            self._scheduler.at(now + self._config.end_wait, self._finish)

    def flood(self, now: float, count: int) -> None:
        """Send `count` extra requests at once, with the configured share of gets."""
        gets = round(count * self._config.mix)
        kinds: list[Kind] = ["get" if number < gets else "put" for number in range(count)]
        self._rng.shuffle(kinds)
        for kind in kinds:
            self._clients.ask(now, kind)

    def one_more(self, now: float, whom: NodeId | None) -> None:
        """Send one extra request, randomly a get or a put, to `whom` or else to the client's presumed leader."""
        self._clients.ask(now, "get" if self._rng.random() < self._config.mix else "put", whom)

    @property
    def _last_time(self) -> float:
        return self._config.start_wait + self._config.lifetime

    def _ask(self, now: float) -> None:
        """Send the next request and schedule the one after it."""
        self._clients.ask(now, self._kinds.pop())
        if self._kinds:
            share_sent = 1 - len(self._kinds) / self._config.requests
            self._scheduler.at(self._config.start_wait + self._config.lifetime * share_sent, self._ask)

    def _check_burst(self, now: float) -> None:
        """Refill the burst window periodically even without replies, since the replicas that owed them may have
        died.
        """
        self.answered(now)
        if not self._finishing and now <= self._last_time:
            self._scheduler.at(now + _BURST_CHECK_S, self._check_burst)
