"""The true state of the cluster as resumable clients depend on it: who has a majority, and whether it can serve."""

from __future__ import annotations

import math
from typing import Final

from actors.consensus.quorum import majority
from messages.address import Address
from messages.ids import NodeId
from messages.kvstore.topology import NodeAddress, Topology, TopologyChanged
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.reachability import reachable_peers
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

PORT: Final = 1
POLL_INTERVAL_S: Final = 0.1
_DOWN_AFTER_S: Final = 1.0
"""Seconds without a majority after which a node tells its gateway, as `server.failover` does on a real node."""
_REPORTED_AFTER_S: Final = 0.4
"""Seconds after which the other nodes know that a node is frozen or cut off."""


class ClusterView:
    """Tracks since when a majority has been able to serve, and tells each gateway whether its node has a majority."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self.available_since = math.inf
        """The time since which one leader has reached a majority without any new fault; infinite if none does."""
        self._state: object = None
        self._gateways: Final[dict[Node, Address[TopologyChanged]]] = {}
        self._told: Final[dict[Node, Topology]] = {}
        self._had_majority_at: Final[dict[Node, float]] = {}

    def add(self, node: Node, gateway: Address[TopologyChanged]) -> None:
        """Register a process that has just started."""
        self._gateways[node] = gateway

    def poll(self) -> None:
        """Update the view; to be called every `POLL_INTERVAL_S`."""
        world, configuration = self._world, self._world.monitor.configuration
        assert configuration is not None, "sessions need a data version, and so a configuration"
        members = tuple(each.node for each in configuration.members)
        voters = {RunId(each.node) for each in configuration.members if each.standing == "voter"}
        reached = reachable_peers(world.run)
        with_majority = [
            name for name in members if len(voters & reached.get(RunId(name), frozenset())) >= majority(len(voters))
        ]
        replicas = world.monitor.replicas
        leaders = [(name, replicas[name].leadership.term) for name in with_majority if replicas[name].is_leading]
        for node in world.machines.living.values():
            # A real node would reach the leader through a third one. Virtual nodes do not relay, so this one is down.
            is_cut_off = len(leaders) == 1 and RunId(node.name) not in reached[RunId(leaders[0][0])]
            if node.name in with_majority and not is_cut_off:
                self._had_majority_at[node] = world.now
            if not node.is_paused:
                self._tell(node, members, majority(len(voters)))
        state = (leaders, reached, members) if len(leaders) == 1 and self._is_undisturbed() else None
        if state is None or state != self._state:
            self.available_since = math.inf if state is None else world.now
        self._state = state

    def is_down(self, suspect: NodeId, witness: NodeId) -> bool:
        """Return the answer of `witness` to `SESSION DOWN`: True if it has a majority, and `suspect` has had none."""
        nodes, since = self._world.machines.nodes, self._world.now - _REPORTED_AFTER_S
        had_majority = [
            name in nodes and self._had_majority_at.get(nodes[name], 0) > since for name in (suspect, witness)
        ]
        return had_majority == [False, True]

    def serves(self, name: NodeId) -> bool:
        """Return True if the cluster is available, and this node is part of its majority."""
        node, now = self._world.machines.nodes.get(name), self._world.now
        has_majority = node is not None and self._had_majority_at.get(node, 0) >= now - POLL_INTERVAL_S
        return has_majority and self.available_since <= now

    def _is_undisturbed(self) -> bool:
        world = self._world
        config = world.run.config
        is_hasty = config.virtual.haste and world.now <= config.start_wait + config.lifetime
        is_slow = is_hasty or world.now < max(world.disturbances.until, world.works_until)
        return world.run.network.is_reliable and not is_slow and not world.machines.have_bad_disks

    def _tell(self, node: Node, members: tuple[NodeId, ...], quorum: int) -> None:
        is_up = self._world.now < self._had_majority_at.get(node, -math.inf) + _DOWN_AFTER_S
        me = NodeAddress(node=node.name, host=node.name, port=PORT, is_up=is_up)
        topology = Topology(
            cluster="virtual",
            me=me,
            others=tuple(NodeAddress(node=name, host=name, port=PORT) for name in members if name != node.name),
            quorum=quorum,
            master=me if is_up else None,
            trouble="" if is_up else "no quorum",
        )
        if topology != self._told.get(node):
            self._told[node] = topology
            self._gateways[node].tell(TopologyChanged(topology=topology, lost=(), returned=(), dismissal="none"))
