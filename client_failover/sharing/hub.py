"""All that the clients of one proxy share."""

from collections import Counter
from dataclasses import replace
from functools import partial
from typing import Final, Protocol

from client_failover.driver import Application, Driver
from client_failover.nodes import NodeList
from client_failover.session import SESSION_USE_S, ClientSession
from client_failover.sharing.circuits import Carriers, Surroundings
from client_failover.sharing.pool import READS, WRITES, Pool
from client_failover.sharing.shared import SharedConnection
from client_failover.sharing.spares import SpareSockets
from client_failover.state import Profile
from client_failover.turns import Turns

IDLE_S: Final = 60.0
"""Seconds without a request after which a shared connection and its session are closed."""
POOLS_MAX: Final = 64
"""Maximum number of pools. Clients with further logins or databases send their commands on their own circuits."""
SPARE_SESSIONS_MAX: Final = 64


class Client(Protocol):
    """The part of a `ProxiedConnection` that the hub uses."""

    @property
    def is_monitoring(self) -> bool:
        """True after MONITOR."""

    def release_socket(self, now: float) -> bool:
        """Return the socket if it has not been needed of late. Return True unless the client may still have one."""


class Hub:
    """The carriers, pools and spare sessions of a proxy. Call `maintain` once a second."""

    def __init__(self, surroundings: Surroundings, nodes: NodeList, timeout_s: float) -> None:
        self._spares: Final = SpareSockets(surroundings.loop, surroundings.dial)
        self.surroundings = replace(surroundings, dial=self._spares)
        self.nodes = nodes
        self.timeout_s = timeout_s
        self.carriers = Carriers(self.surroundings)
        self.spare_sessions: list[ClientSession] = []
        """The sessions that closed connections have left for the writes that cannot be shared, such as EXEC."""
        self._with_sockets: Final[dict[Client, None]] = {}
        self._reader: Client | None = None
        self._reads = 0
        self.is_closing = False
        """True once no more spare sessions and sockets are kept."""
        self.counts: Final = Counter[str]()
        self.turns: Final = Turns()
        self._pools: Final[dict[tuple[Profile, bool], Pool]] = {}
        self._monitors: Final[dict[Client, None]] = {}
        self._replacements = nodes.cluster.replacements

    @property
    def shared_connections(self) -> int:
        """The number of shared connections. Any thread may read it."""
        return sum(pool.connections for pool in tuple(self._pools.values()))

    @property
    def takes_sessions(self) -> bool:
        """True if a closed connection may leave its session in `spare_sessions`."""
        return len(self.spare_sessions) < SPARE_SESSIONS_MAX and not self.is_closing

    def pool(self, profile: Profile, may_write: bool, connected_at: float, now: float) -> Pool | None:
        """Return the pool for a client's next requests; None if it must send them itself.

        Reads have pools of their own, so that they do not wait for the disk. Nothing is shared while a client monitors:
        it must see the commands at its own node, with their clients' addresses.
        """
        if self._monitors:
            return None
        pool = self._pools.get((profile, may_write))
        if pool is None and len(self._pools) < POOLS_MAX:
            connect = partial(self._connect_shared, profile)
            pool = self._pools[profile, may_write] = Pool(self.surroundings, connect, WRITES if may_write else READS)
        return pool if pool is not None and pool.admits(connected_at, now) else None

    def _connect_shared(self, profile: Profile, application: Application) -> Driver[SharedConnection]:
        loop = self.surroundings.loop

        def create(driver: Driver[SharedConnection]) -> SharedConnection:
            return SharedConnection(driver, self.nodes, loop.time(), profile, self.timeout_s, self.counts)

        return Driver(application, loop, self._spares, self.nodes, create)

    def note_monitor(self, connection: Client) -> None:
        """Note that a client has sent MONITOR."""
        self._monitors[connection] = None

    def note_socket(self, connection: Client) -> None:
        """Note that a client has a socket of its own, or is getting one."""
        self._with_sockets[connection] = None

    def count_reads(self, connection: Client, *, has_written: bool) -> int:
        """Count a finished share. Return the number of that client's reads in a row, with no other client between."""
        self._reader, self._reads = connection, self._reads + 1 if connection is self._reader and not has_written else 0
        return self._reads

    def maintain(self) -> None:
        """Close what is no longer used, keep spare connections ready, and update the subscribers' position."""
        now, nodes = self.surroundings.loop.time(), self.nodes
        if self._replacements != nodes.cluster.replacements:
            self._replacements = nodes.cluster.replacements
            self.carriers.close("the cluster was replaced")
        for connection in [each for each in self._monitors if not each.is_monitoring]:
            del self._monitors[connection]
        for connection in [each for each in self._with_sockets if each.release_socket(now)]:
            del self._with_sockets[connection]
        for key, pool in tuple(self._pools.items()):
            pool.close_idle(IDLE_S)
            if pool.is_unused:
                del self._pools[key]
        self.spare_sessions[:] = [each for each in self.spare_sessions if now < each.used_at + SESSION_USE_S]
        self.carriers.maintain(nodes.current)
        self._spares.keep_ready(nodes.successor(now) if self._pools and not self.is_closing else None)

    def close_shared(self) -> None:
        """Close the idle shared connections and their sessions."""
        for pool in tuple(self._pools.values()):
            pool.close_idle(0.0)

    def abandon(self) -> None:
        """Drop all connections that clients share. Their sessions expire."""
        for pool in tuple(self._pools.values()):
            pool.abandon()
        self.carriers.close("the proxy is stopping")
        self._spares.keep_ready(None)
