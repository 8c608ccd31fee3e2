"""The ends of the connections between nodes, which a node learns of from its operating system."""

from collections.abc import Callable, Mapping
from random import Random
from typing import Final

from messages.ids import NodeId
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node


class PeerConnections:
    """Tells nodes that a peer's connection has closed, after a reset or the end of the peer's process.

    Only nodes with `fast_failover` are told. `nodes` has the latest process of each replica.
    """

    def __init__(self, world: Environment, nodes: Mapping[NodeId, Node], random: Random) -> None:
        self._world: Final = world
        self._nodes: Final = nodes
        self._random: Final = random
        self.resets: Final[list[tuple[float, NodeId]]] = []
        """The time and the receiver of each reset so far."""
        self.on_process_end: Callable[[NodeId], None] = lambda _: None

    def reset(self, sender: NodeId, count: int) -> None:
        """Reset the connections from `sender` to `count` random peers, also to those that it cannot reach."""
        peers = self._peers_of(sender)
        for receiver in self._random.sample(peers, min(count, len(peers))):
            self.resets.append((self._world.now, receiver.name))
            self._close(sender, receiver)
            receiver.reconnect(sender)
            if sender in self._nodes:
                self._nodes[sender].reconnect(receiver.name)

    def end_process(self, sender: NodeId) -> None:
        """Close the connections of a process that is ending. A peer that it cannot reach does not notice."""
        self.on_process_end(sender)
        cuts = self._world.run.network.partition.cuts
        for receiver in self._peers_of(sender):
            if not cuts(RunId(sender), RunId(receiver.name)):
                self._close(sender, receiver)

    def _peers_of(self, sender: NodeId) -> list[Node]:
        if not self._world.settings.fast_failover:
            return []
        return [node for name, node in self._nodes.items() if name != sender and not node.is_dead]

    def _close(self, sender: NodeId, receiver: Node) -> None:
        """Deliver the notice after the messages in flight, unless a network fault delays those."""
        virtual = self._world.run.config.virtual
        delay_ms = virtual.tick_ms + virtual.latency_ms[1] * self._random.uniform(1, 2)
        self._world.at(self._world.now + delay_ms / 1000, receiver.lose_connection, sender)
