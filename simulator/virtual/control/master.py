"""The checks of the master that the nodes name to Sentinel and Cluster clients."""

from typing import Final

from messages.ids import NodeId
from messages.kvstore.topology import Topology, TopologyChanged
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.machine import ControlledNode

ONE_MASTER: Final = "once faults end, all nodes name the same master, and keep it"
LIVE_MASTER: Final = "clients are sent away from a node that is down, stopping or without a majority"


class MasterCheck:
    """Follows what each gateway is told."""

    def __init__(self, facts: Facts) -> None:
        self._facts: Final = facts
        self._topologies: Final[dict[ControlledNode, Topology]] = {}
        self._serves_clients: Final[set[ControlledNode]] = set()
        """The processes that have had a majority since they last disconnected their clients."""

    def _named_by(self, node: ControlledNode) -> NodeId | None:
        topology = self._topologies.get(node)
        return None if topology is None or topology.master is None else topology.master.node

    def told_gateway(self, node: ControlledNode, message: object) -> None:
        """Check a change of the topology."""
        if not isinstance(message, TopologyChanged):
            return
        facts, before = self._facts, self._named_by(node)
        facts.update()
        self._topologies[node] = message.topology
        if facts.lasts(3.0, "calm") and before != self._named_by(node):
            facts.report(ONE_MASTER, f"{node.name} names {self._named_by(node)} after {before}, without a fault")
        if message.dismissal != "none":
            self._serves_clients.discard(node)
            if facts.lasts(1.0, "central", node.name) and facts.knows_members(node):
                facts.report(ONE_MASTER, f"{node.name} disconnects its clients, although it reaches a majority")

    def poll(self) -> None:
        """Check that no node keeps clients at a node that cannot serve them."""
        facts, lasts = self._facts, self._facts.lasts
        for name, node in facts.nodes.items():
            named, stopping_since = self._named_by(node), node.stopping_since
            if not (lasts(1.0, "up", name) and facts.knows_members(node)):
                continue
            if all(other == name or lasts(1.0, "joined", name, other) for other in facts.voters):
                self._serves_clients.add(node)
            if stopping_since is not None:
                if named == name and facts.world.now > stopping_since + 0.1:
                    facts.report(LIVE_MASTER, f"{name} names itself while it shuts down")
            elif named is not None and lasts(2.0, "down", named) and lasts(2.0, "central", name):
                facts.report(LIVE_MASTER, f"{name} names {named}, which is down")
            elif named is not None and facts.is_alone(2.0, name):
                facts.report(LIVE_MASTER, f"{name} names {named}, although it reaches no majority")
            elif node in self._serves_clients and facts.is_alone(4.0, name):
                facts.report(LIVE_MASTER, f"{name} keeps its clients, although it reaches no majority")

    def missing(self) -> tuple[str, str] | None:
        """Return the rule and the lack, unless all nodes name the same running node, and know which are up."""
        serving = self._facts.serving
        names, named = {each.name for each in serving}, {each.name: self._named_by(each) for each in serving}
        if len(set(named.values())) > 1 or not names.issuperset(named.values()):
            return ONE_MASTER, f"the nodes name {named}"
        for node in serving:
            topology = self._topologies[node]
            if (up := {each.node for each in (topology.me, *topology.others) if each.is_up}) != names:
                return ONE_MASTER, f"{node.name} tells its clients that {sorted(up)} are up"
        return None
