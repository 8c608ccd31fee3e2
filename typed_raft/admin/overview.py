"""The health and the traffic of a cluster, polled from any member that replies."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Final

from client_failover.identity import ClusterIdentity, KnownCluster, parse_info
from protocol.health.cluster import ClusterHealth, Rates
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.failover import Failover, in_background
from typed_raft.admin.node_client import Access, NodeClient
from typed_raft.admin.status import health_in
from util.typed_json import decode_json

REPLY_WAIT_S: Final = 1.5
"""Maximum wait in seconds for a node's reply, after which the next node is asked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """A node's reply, received at the Unix time `at`."""

    health: ClusterHealth
    traffic: Rates
    at: float
    ancestors: tuple[str, ...] = ()

    @property
    def identity(self) -> ClusterIdentity:
        """The node's cluster."""
        return ClusterIdentity(self.health.cluster, self.ancestors)


def read_overview(address: HostPort, access: Access) -> Overview:
    """Query one node. Raises ClusterError."""
    with closing(NodeClient(address, access)) as client:
        reply = client.ask("INFO", "raft", "health")
    if not isinstance(reply, str):
        raise ClusterError(f"The node rejected INFO: {reply}.")
    facts = parse_info(reply)
    if (health := health_in(facts)) is None:
        raise ClusterError(f"{address} is not a typed-raft node: its INFO has no health report.")
    traffic = decode_json(facts["traffic"], Rates)
    ancestors = tuple(filter(None, facts.get("ancestors", "").split(",")))
    return Overview(health=health, traffic=traffic, at=time.time(), ancestors=ancestors)


class Poller:
    """Keeps the `latest` overview. It moves to another member if a node fails, or sees no available cluster.

    Like a client, it keeps to one cluster, but follows a restore or a recovery. Raises ClusterError if the first node
    cannot be queried.
    """

    def __init__(self, first: HostPort, read: Callable[[HostPort], Overview], others: Sequence[HostPort] = ()) -> None:
        self._read: Final = read
        self._first: Final = first
        self._nodes: Final = Failover((first, *others))
        self._queries: Final[dict[HostPort, Future[Overview]]] = {}
        self.latest = read(first)
        self._first_node = self.latest.health.node
        self._cluster: Final = KnownCluster()
        self._cluster.adopt(self.latest.identity)
        self.notes: list[str] = []
        """Lines about the replacement of the cluster, and about other clusters seen in the latest `poll`."""
        self.is_stale = False
        """True if no node replied in the latest `poll`."""

    def poll(self) -> None:
        """Ask the members in turn until one sees an available cluster, since the current one may be cut off."""
        members = self.latest.health.members
        self._nodes.learn(HostPort.parse(each.address) for each in members if each.node != self._first_node)
        replies: dict[HostPort, Overview] = {}
        others: dict[HostPort, Overview] = {}
        for address in self._nodes.addresses:
            with suppress(ClusterError, TimeoutError):
                reply = self._ask(address)
                (replies if reply.health.cluster == self._cluster.id else others)[address] = reply
                if address in replies and reply.health.available:
                    break
        else:
            replies = self._replacement(others) or replies
        self.is_stale = not replies
        if replies:
            self._nodes.current, self.latest = max(replies.items(), key=lambda each: each[1].health.available)
            self._cluster.adopt(self.latest.identity)
        own = self._cluster.id
        self.notes = [f"The {self._cluster.change}."] if self._cluster.replacements else []
        self.notes += (
            f"{address} belongs to cluster {each.health.cluster[:8]}, not to cluster {own[:8]}."
            for address, each in others.items()
            if each.health.cluster != own
        )

    def _replacement(self, others: dict[HostPort, Overview]) -> dict[HostPort, Overview]:
        """Return the reply of an available cluster that may replace the present one, if there is one."""
        for address, reply in others.items():
            if reply.health.available and not self._cluster.objection(reply.identity):
                self._first_node = reply.health.node if address == self._first else ""
                return {address: reply}
        return {}

    def _ask(self, address: HostPort) -> Overview:
        """Query a node on another thread. A frozen node is skipped while its previous query is unanswered."""
        if address in self._queries and not self._queries[address].done():
            raise TimeoutError
        query = self._queries[address] = in_background(lambda: self._read(address))
        return query.result(REPLY_WAIT_S)
