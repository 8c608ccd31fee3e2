"""The order in which a tool tries the nodes of a cluster.

Unlike `client_failover`, this hides no failure: each tool sees its node's replies, and decides what to repeat.
"""

import json
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, as_completed, wait
from contextlib import closing, suppress
from functools import partial
from threading import Thread
from typing import Final, NamedTuple

from client_failover.identity import ASK_INFO, parse_info
from protocol.health.report import State
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.node_client import Access, NodeClient, UnconfirmedError

PROBE_WAIT_S: Final = 1.0
"""Maximum wait in seconds for a silent node, if the cluster is available at another of the given addresses."""


class Failover:
    """The addresses of a cluster: those that the user gave, followed by those of its members, once they are known.

    A tool stays with the `current` node until that fails, and then tries the next one.
    """

    def __init__(self, given: Iterable[HostPort]) -> None:
        self._given: Final = tuple(given)
        self._members: tuple[HostPort, ...] = ()
        self._preferred: HostPort | None = None
        self.current = self._given[0]

    @property
    def addresses(self) -> list[HostPort]:
        """All addresses, beginning with the current one."""
        return self._beginning_with(self.current)

    def _beginning_with(self, first: HostPort) -> list[HostPort]:
        known = list(dict.fromkeys((*self._given, *self._members)))
        at = known.index(first) if first in known else 0
        return list(dict.fromkeys((first, *known[at:], *known[:at])))

    def learn(self, members: Iterable[HostPort]) -> None:
        """Replace the addresses of the members. The given ones are always kept."""
        self._members = tuple(members)

    def prefer(self, address: HostPort) -> None:
        """Make `address` that of the next attempt, as when a node has named the leader."""
        self._preferred = address

    def attempts(self, pause_s: float) -> Iterator[HostPort]:
        """Yield the current address, and then the next one after each pause, without end.

        A preferred address does not move the position in the round. Otherwise, a node that keeps naming a dead leader
        could be the only other one that is ever tried.
        """
        position = self.current
        while True:
            yield self.current
            if self._preferred is None:
                position = [*self._beginning_with(position), position][1]
            self.current, self._preferred = self._preferred or position, None
            time.sleep(pause_s)


class _Probe(NamedTuple):
    """The result of a read at one node. `cluster` is empty if its ID is unknown."""

    is_available: bool = False
    is_intact: bool = False
    cluster: str = ""


def choose_node(addresses: Sequence[HostPort], access: Access) -> HostPort:
    """Return the first address at which the cluster is available, or else the first at which a node replies.

    A node with different data or damaged files refuses backups, so any other available node is preferred to it.
    A single address is returned unchecked. Raises ClusterError if no node replies, or if two clusters are available.
    """
    if len(addresses) == 1:
        return addresses[0]
    probes = {address: in_background(partial(_probe, address, access)) for address in addresses}
    wait(probes.values(), PROBE_WAIT_S)
    for probe in as_completed(probes.values()):
        if probe.exception() is None and probe.result().is_available:
            break
    replies = {address: each.result() for address, each in probes.items() if each.done() and not each.exception()}
    if not replies:
        raise ClusterError("\n".join(str(each.exception()) for each in probes.values()))
    check_one_cluster({address: each.cluster for address, each in replies.items() if each.cluster})
    return max(replies, key=lambda address: (replies[address].is_available, replies[address].is_intact))


def check_one_cluster(clusters: Mapping[HostPort, str]) -> None:
    """Raise ClusterError unless the same cluster ID was found at all addresses."""
    if len(set(clusters.values())) > 1:
        places = ", ".join(f"{address} to {cluster[:8]}" for address, cluster in clusters.items())
        raise ClusterError(f"The addresses belong to different clusters: {places}.")


def _probe(address: HostPort, access: Access) -> _Probe:
    with suppress(UnconfirmedError), closing(NodeClient(address, access)) as client:
        reply = client.ask("DBSIZE")
        if isinstance(reply, int) or (
            str(reply).startswith("NOPERM") and not parse_info(client.ask(*ASK_INFO)).get("missing")
        ):
            return _Probe(is_available=True, is_intact=_is_intact(client), cluster=client.cluster_id())
    return _Probe()


def _is_intact(client: NodeClient) -> bool:
    """Return False if a node reports a fault in its own data. A restricted user gets no report."""
    health = json.loads(parse_info(client.ask("INFO", "health")).get("report", "{}"))
    states = {each["state"] for each in health.get("members", ()) if each["node"] == health["node"]}
    return states.isdisjoint({State.QUARANTINED, State.STORAGE_DAMAGED})


def in_background[T](query: Callable[[], T]) -> Future[T]:
    """Run `query` on a thread that does not delay the end of the program, since a frozen node may never reply."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(query())
        except Exception as error:  # noqa: BLE001  # it is raised in the caller
            future.set_exception(error)

    Thread(target=run, daemon=True).start()
    return future
