"""Real nodes that join and leave a cluster, each a process on a directory of its own; for benchmarks, and for tests."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from benchmarks.support.nodes import Endpoint, Node, NodeGroup, free_ports, until
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.cli.client import Access
from typed_raft.cli.members import members_of


class GrowingCluster(NodeGroup):
    """Begins with one node; `access` is what commands need to speak with them."""

    def __init__(self, directory: Path, endpoints: Sequence[Endpoint] = (), access: Access | None = None) -> None:
        self._directory: Final = directory
        self._places: Final = list(endpoints or [Endpoint(port=port) for port in free_ports(6)])
        self._access: Final = access or Access()
        self.all: list[Node] = []

    def _begin(self) -> None:
        """The first one founds the cluster."""
        self.start().wait_until_serving()

    def start(self, *options: str) -> Node:
        """Start one more, at the next place; it joins by way of the nodes that `options` name."""
        number = len(self.all)
        node = Node(self._directory / f"node{number + 1}", self._places[number], None, options)
        node.before_signal = self.elections.end
        self.all.append(node)
        node.start()
        return node

    def joined(self, *options: str, by: Node | None = None) -> Node:
        """Start one more, and return when it votes."""
        known = by or self.all[0]
        node = self.start("--join", known.endpoint.advertised, *options)
        until(lambda: self.standing(known).get(node.endpoint.advertised) == "voter", "it has no vote")
        return node

    def members(self, asked: Node) -> list[dict[str, Any]]:
        """Who belongs, as `typed-raft members` says it; nobody where that cannot be asked."""
        try:
            found: list[dict[str, Any]] = members_of(Address.parse(asked.endpoint.advertised), self._access)["members"]
        except ClusterError:
            return []
        return found

    def standing(self, asked: Node) -> dict[str, str]:
        """By address, whether each votes."""
        return {each["address"]: each["standing"] for each in self.members(asked)}

    def name(self, node: Node, asked: Node | None = None) -> str:
        """What the cluster calls a node."""
        known = self.members(asked or node)
        return next(str(each["node"]) for each in known if each["address"] == node.endpoint.advertised)
