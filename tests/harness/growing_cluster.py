"""Launcher for a cluster of real processes that nodes join and leave; used by benchmarks and tests."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from server.net.address import HostPort
from server.net.errors import ClusterError
from tests.harness.nodes import Endpoint, Node, NodeGroup, free_ports, until
from typed_raft.admin.membership import members_of
from typed_raft.admin.node_client import Access


class GrowingCluster(NodeGroup):
    """A cluster that starts with one node. `access` holds the credentials for administrative commands."""

    def __init__(self, directory: Path, endpoints: Sequence[Endpoint] = (), access: Access | None = None) -> None:
        self._directory: Final = directory
        self._places: Final = list(endpoints or [Endpoint(port=port) for port in free_ports(6)])
        self._access: Final = access or Access()
        self.all: list[Node] = []

    def _begin(self) -> None:
        """Bootstrap the cluster with its first node."""
        self.start().wait_until_serving()

    def start(self, *options: str) -> Node:
        """Start another node at the next endpoint, without waiting. `options` name the members to join through."""
        number = len(self.all)
        node = Node(self._directory / f"node{number + 1}", self._places[number], None, options)
        node.before_signal = self.elections.end
        self.all.append(node)
        node.start()
        return node

    def joined(self, *options: str, by: Node | None = None) -> Node:
        """Start another node that joins through `by` (default: the first node), and wait until it is a voter."""
        known = by or self.all[0]
        node = self.start("--join", known.endpoint.advertised, *options)
        until(lambda: self.standing(known).get(node.endpoint.advertised) == "voter", "the new node is not a voter")
        return node

    def members(self, asked: Node) -> list[dict[str, Any]]:
        """Return the member list as `typed-raft members` reports it, or an empty list if the node cannot be queried."""
        try:
            found: list[dict[str, Any]] = members_of(HostPort.parse(asked.endpoint.advertised), self._access)["members"]
        except ClusterError:
            return []
        return found

    def standing(self, asked: Node) -> dict[str, str]:
        """Return each member's voting status, such as `voter`, by address."""
        return {each["address"]: each["standing"] for each in self.members(asked)}

    def name(self, node: Node, asked: Node | None = None) -> str:
        """Return a node's id in the cluster, according to `asked` (default: the node itself)."""
        known = self.members(asked or node)
        return next(str(each["node"]) for each in known if each["address"] == node.endpoint.advertised)
