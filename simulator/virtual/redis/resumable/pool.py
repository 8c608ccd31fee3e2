"""All resumable connections of a run."""

import math
from collections.abc import Callable
from random import Random
from typing import Final

from client_failover.nodes import NodeList
from kvstore.keyspace.records import SESSION
from kvstore.keyspace.session_table import TTL_MS
from simulator.virtual.control.host import PORT, VirtualHosts
from simulator.virtual.redis.client import ClientEnvironment
from simulator.virtual.redis.resumable.application_socket import ApplicationSocket, Surroundings
from simulator.virtual.redis.resumable.availability import POLL_INTERVAL_S, Availability
from simulator.virtual.redis.resumable.faulty_link import LinkFaults
from simulator.virtual.world.world import World

FREED: Final = "a closed connection frees its session (docs/connecting.md)"


class ResumablePool:
    """Opens resumable connections, and checks them periodically.

    There is one `NodeList` per node, which begins with that node. Connections share these, as those of a proxy do.
    """

    def __init__(self, world: World, hosts: VirtualHosts, clients: ClientEnvironment, rng: Random) -> None:
        config = world.run.config
        assert config.redis is not None
        self.world: Final = world
        self.clients: Final = clients
        self.rng: Final = rng
        self.until: Final = config.start_wait + config.lifetime
        self.availability: Final = Availability(world)
        self._shared: Final = Surroundings(
            faults=LinkFaults(clients, rng, config.redis.breaks, self.until),
            availability=self.availability,
            hosts=hosts.hosts,
            report=self.report,
            timeout_s=config.redis.timeout_s,
            has_clock_jumps=config.redis.dates_apart_s > TTL_MS / 2000 or config.virtual.date_back_s > 0,
            has_sessions=not config.redis.without_sessions,
            asks_witnesses=bool(world.settings.fast_failover),
        )
        addresses = [(str(name), PORT) for name in world.run.cluster.replicas]
        self._node_lists: Final = [NodeList(addresses[at:] + addresses[:at]) for at in range(len(addresses))]
        self._sockets: list[ApplicationSocket] = []
        clients.later(POLL_INTERVAL_S, self._poll)

    def open(self, name: str, on_data: Callable[[bytes | None], None], pause_s: float = 0.0) -> ApplicationSocket:
        """Open a connection for the application `name`."""
        self._sockets.append(ApplicationSocket(name, self._shared, self.rng.choice(self._node_lists), on_data, pause_s))
        return self._sockets[-1]

    def report(self, rule: str, sentence: str) -> None:
        """Report a finding."""
        self.world.monitor.report(rule, sentence, "answers")

    @property
    def busy(self) -> int:
        """The amount of unfinished work: sessions to be closed, connections left open, and abandoned commands."""
        closing = sum(each.ticket is not None and each.core.deadline < math.inf for each in self._sockets)
        return closing + self._shared.faults.lingering + (self.world.now < self.world.works_until)

    def _poll(self) -> None:
        self.clients.later(POLL_INTERVAL_S, self._poll)
        self.availability.poll()
        for socket in self._sockets:
            socket.check_progress()
            if socket.core.is_done:
                self._check_freed(socket)
        self._sockets = [each for each in self._sockets if not each.core.is_done]

    def _check_freed(self, socket: ApplicationSocket) -> None:
        if socket.ticket is None or socket.has_failed or self._shared.has_clock_jumps:
            return
        is_in_time = self.clients.now < socket.reset_at + self._shared.timeout_s
        if is_in_time and SESSION + socket.ticket[0] in self.world.monitor.model:
            self.report(FREED, f"{socket.name} is closed, and its session {socket.ticket[0]} remains")
