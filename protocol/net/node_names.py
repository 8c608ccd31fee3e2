"""The names that an operator may give to a member: its ID, with or without leading zeros, or its address."""

from collections.abc import Mapping

from messages.ids import NodeId, padded_id
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError


def parse_node(text: str) -> NodeId | HostPort:
    """Parse `0003`, `3` or `db3:7001`. Raises ClusterError."""
    if ":" in text:
        return HostPort.parse(text)
    if (node := padded_id(text)) is None:
        raise ClusterError(
            f"{text!a} is not a node ID, such as 0003, nor a HOST:PORT; 'typed-raft members' lists them."
        )
    return node


def node_at(address: HostPort, members: Mapping[NodeId, str]) -> NodeId:
    """Return the only member that has this address. `members` has the addresses by ID. Raises ClusterError."""
    found = [node for node, each in members.items() if each == str(address)]
    if len(found) > 1:
        raise ClusterError(f"Nodes {' and '.join(found)} both have the address {address}; name the node by its ID.")
    if not found:
        known = ", ".join(f"{node} at {each}" for node, each in members.items())
        raise ClusterError(f"No member has the address {address}. The members are {known}.")
    return found[0]
