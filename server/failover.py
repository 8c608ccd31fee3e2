"""The client failover policy: decides which node is reported to Sentinel and Cluster clients as the master, which nodes
are announced as down or up, and when clients are disconnected so that they move to another node.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Final

from actors.consensus.quorum import majority
from messages.ids import Instant, NodeId
from messages.topology import Dismissal, NodeAddress, Topology, TopologyChanged

DOWN_AFTER_S: Final = 0.5
"""Seconds for which a peer, or the majority, must stay unreachable before clients are told. A client that switches
nodes loses its requests in flight, so a brief stall must not cause a switch.
"""

DISMISS_AFTER_S: Final = 2.5
"""Seconds without a majority after which clients are disconnected. It is below the gateway's reply timeout, so a
waiting client gets one error and then moves.
"""

STOPPING: Final = "this node is shutting down"


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """This node's view of the cluster at one instant.

    `is_up` of each of the `others` is True if it is reachable. `missing` describes the loss of quorum, and is empty if
    a majority is reachable.
    """

    cluster: str
    me: NodeAddress
    others: tuple[NodeAddress, ...]
    voters: Collection[NodeId]
    missing: str


class FailoverPolicy:
    """Turns periodic observations of reachability into `TopologyChanged` messages, from which the gateway tells clients
    which node to use. It has no clock and does no I/O.
    """

    def __init__(self, wait_scale: float = 1.0) -> None:
        self._down_after_s: Final = DOWN_AFTER_S * wait_scale
        self._dismiss_after_s: Final = DISMISS_AFTER_S * wait_scale
        self._topology: Topology | None = None
        self._failing_since: dict[NodeId, Instant] = {}
        """By node, since when it has been unreachable; for this node, since when it has had no majority."""
        self._may_dismiss = False
        """True if this node has reached a majority since it last disconnected its clients for a loss of quorum."""
        self.is_stopping = False
        """Set when shutdown begins; from then on, another node is reported to clients as the master."""

    def observe(self, seen: Observation, at: Instant, *, closes_all: bool = False) -> TopologyChanged | None:
        """Update the topology, and return the message for the gateway, or None if nothing has changed.

        `closes_all` makes the gateway close all client connections, as the last step of a shutdown.
        """
        nodes = (replace(seen.me, is_up=not seen.missing), *seen.others)
        self._failing_since = {each.node: self._failing_since.get(each.node, at) for each in nodes if not each.is_up}
        before = {} if self._topology is None else {n.node: n for n in (self._topology.me, *self._topology.others)}
        me, *others = (self._debounced(each, before.get(each.node), at) for each in nodes)
        topology = self._describe(seen, me, tuple(others))
        dismissal = "all" if closes_all else self._dismissal(seen, at)
        if topology == self._topology and dismissal == "none":
            return None
        self._topology = topology
        after = {each.node: each for each in (topology.me, *others)}
        lost = tuple(each for each in before.values() if each.is_up and after.get(each.node) != each)
        if not me.is_up:  # the others may be fine: this node is the one that is cut off
            lost = tuple(each for each in lost if each.node == me.node)
        returned = tuple(each for each in after.values() if each.is_up and not before.get(each.node, each).is_up)
        return TopologyChanged(topology=topology, lost=lost, returned=returned, dismissal=dismissal)

    def _debounced(self, node: NodeAddress, before: NodeAddress | None, at: Instant) -> NodeAddress:
        """Return `node`, still marked as up if it was up `before` and has been down for less than `DOWN_AFTER_S`."""
        if node.is_up or before is None or not before.is_up:
            return node
        return replace(node, is_up=at - self._failing_since[node.node] < self._down_after_s)

    def _describe(self, seen: Observation, me: NodeAddress, others: tuple[NodeAddress, ...]) -> Topology:
        master, trouble = (me, "") if me.is_up else (None, seen.missing)
        if self.is_stopping:
            reachable = (each for each in seen.others if each.is_up and each.node in seen.voters)
            master = None if seen.missing else next(reachable, None)
            me, trouble = replace(me, is_up=False), STOPPING
        quorum = majority(len(seen.voters))
        return Topology(cluster=seen.cluster, me=me, others=others, quorum=quorum, master=master, trouble=trouble)

    def _dismissal(self, seen: Observation, at: Instant) -> Dismissal:
        """Decide which clients to disconnect: all but `READONLY` ones after `DISMISS_AFTER_S` without a majority.

        This happens only once per loss of the majority.
        """
        if not seen.missing:
            self._may_dismiss = True
        elif self._may_dismiss and at - self._failing_since[seen.me.node] >= self._dismiss_after_s:
            self._may_dismiss = False
            return "except_readonly"
        return "none"
