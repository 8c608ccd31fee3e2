"""The failover policy: which node this one names to its clients, what it announces, and when it sends them away."""

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Final

from actors.consensus.quorum import majority
from messages.ids import Instant, NodeId
from messages.topology import Dismissal, NodeAddress, Topology, TopologyChanged

DOWN_AFTER_S: Final = 0.5
"""Seconds for which a peer, or the majority, must stay unreachable before clients are told. Moving a client costs it
its requests in flight, so a brief stall must not.
"""

DISMISS_AFTER_S: Final = 2.5
"""Seconds without a majority after which clients are disconnected. It is below the gateway's reply timeout, so a
waiting client gets one error and then moves.
"""

STOPPING: Final = "this node is shutting down"


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """What a node knows at one instant. `is_up` of the `others` is their reachability; `missing` is empty if a majority
    is reachable.
    """

    cluster: str
    me: NodeAddress
    others: tuple[NodeAddress, ...]
    voters: Collection[NodeId]
    missing: str


class FailoverPolicy:
    """Turns periodic observations into messages for the gateway. It has no clock and does no I/O."""

    def __init__(self, wait_scale: float = 1.0) -> None:
        self._down_after_s: Final = DOWN_AFTER_S * wait_scale
        self._dismiss_after_s: Final = DISMISS_AFTER_S * wait_scale
        self._topology: Topology | None = None
        self._failing_since: dict[NodeId, Instant] = {}
        """By node, since when it has been unreachable; for this node, since when it has had no majority."""
        self._may_dismiss = False
        """True if this node has had a majority since it last sent its clients away."""
        self.is_stopping = False
        """Set when the node is told to stop: it then names another node."""

    def observe(self, seen: Observation, at: Instant, *, closes_all: bool = False) -> TopologyChanged | None:
        """Return the message for the gateway, or None if nothing has changed. `closes_all` ends a stop."""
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
        """Keep a node up that was up, until it has been failing for `DOWN_AFTER_S`."""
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
        """Send the clients away once per loss of the majority."""
        if not seen.missing:
            self._may_dismiss = True
        elif self._may_dismiss and at - self._failing_since[seen.me.node] >= self._dismiss_after_s:
            self._may_dismiss = False
            return "except_readonly"
        return "none"
