"""The status of a cluster, collected from each of its members."""

import threading
import time
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from typing import Final

import hiredis
import msgspec

from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.report import State
from server.net.address import HostPort
from server.net.errors import ClusterError
from typed_raft.admin.node_client import Access, NodeClient, UnconfirmedError, members_in, node_info

UNREACHABLE_WAIT_S: Final = 1.0
"""Maximum wait in seconds for the reply of a member that the cluster itself cannot reach."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatus:
    """One node's status from its `INFO`. `trouble` is the error message if the node could not be queried."""

    node: str
    address: str
    leader: str = ""
    term: int = 0
    applied_index: int = 0
    version: str = ""
    knows: int | None = None
    """The newest data version that the node can read; None if it does not report one."""
    trouble: str = ""
    is_unconfirmed: bool = False
    """True if the node is running, but rejects logins until a leader has confirmed that its ACL users are current."""
    other_cluster: str = ""
    """The ID of the cluster that runs at the node's address, if that is not the node's own."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterStatus:
    """The status of all nodes. `serves` is True if the queried node completed a read, which requires a quorum."""

    cluster: str
    leader: str
    serves: bool
    nodes: tuple[NodeStatus, ...]
    missing: str = ""
    """Description of the loss of quorum as seen by the queried node; empty if it can reach a majority."""
    clocks_ahead_ms: Mapping[str, int] = field(default_factory=dict)
    """Milliseconds by which other nodes' clocks are ahead of the queried node's; only offsets above one second."""
    health: ClusterHealth | None = None
    """The queried node's assessment of the cluster; None if its release gives none."""


def status_of(address: HostPort, access: Access) -> ClusterStatus:
    """Get the member list from one node, then query every member. Raises ClusterError if the first cannot be
    queried.
    """
    try:
        with closing(NodeClient(address, access)) as client:
            is_proxy, size = client.is_proxy(), client.ask("DBSIZE")
            try:
                facts = node_info(client)  # after the read, so that a lost leader has been detected
            except ClusterError:  # a node that has just lost its majority closes its connections once
                with closing(NodeClient(address, access)) as again:
                    facts = node_info(again)
    except UnconfirmedError as error:
        only = NodeStatus(node="", address=str(address), trouble=str(error), is_unconfirmed=True)
        return ClusterStatus(cluster="", leader="", serves=False, nodes=(only,), missing=error.missing)
    # A user that may not read is refused only after its login was confirmed, which takes a majority, too.
    serves = not isinstance(size, hiredis.ReplyError) or (str(size).startswith("NOPERM") and not facts.get("missing"))
    places = {node: str(member) for node, member in members_in(facts).items()}
    if not is_proxy:
        places[facts["node"]] = str(address)
    health = health_in(facts)
    return ClusterStatus(
        cluster=facts["cluster"],
        leader=facts["leader"],
        serves=serves,
        nodes=_nodes(facts["cluster"], places, access, health),
        missing="" if serves else facts.get("missing", ""),
        clocks_ahead_ms=_clocks(facts.get("clocks_ahead_ms", "")),
        health=health,
    )


def health_in(facts: Mapping[str, str]) -> ClusterHealth | None:
    """Decode the assessment of the cluster in the result of `node_info`; None from an older release."""
    return msgspec.json.decode(facts["report"], type=ClusterHealth) if "report" in facts else None


def _nodes(
    cluster: str, places: Mapping[str, str], access: Access, health: ClusterHealth | None
) -> tuple[NodeStatus, ...]:
    """Query all members at once, so that a frozen one delays no other."""
    found: dict[str, NodeStatus] = {}

    def query(node: str) -> None:
        found[node] = _node(cluster, node, places[node], access)

    threads = {node: threading.Thread(target=query, args=(node,), daemon=True) for node in sorted(places)}
    for thread in threads.values():
        thread.start()
    lost = {each.node for each in (health.members if health else ()) if each.state == State.UNREACHABLE}
    deadline = time.monotonic() + UNREACHABLE_WAIT_S
    for node, thread in threads.items():
        thread.join(max(0.0, deadline - time.monotonic()) if node in lost else None)
    return tuple(
        found.get(node) or NodeStatus(node=node, address=places[node], trouble=f"No reply from {places[node]}.")
        for node in threads
    )


def _clocks(reply: str) -> Mapping[str, int]:
    return {node: int(ahead_ms) for node, ahead_ms in (each.split("=") for each in reply.split(",") if each)}


def _node(cluster: str, node: str, place: str, access: Access) -> NodeStatus:
    try:
        with closing(NodeClient(HostPort.parse(place), access)) as client:
            facts: Mapping[str, str] = node_info(client)
    except ClusterError as error:
        return NodeStatus(
            node=node, address=place, trouble=str(error), is_unconfirmed=isinstance(error, UnconfirmedError)
        )
    if (other := facts["cluster"]) != cluster:
        trouble = f"{place} belongs to cluster {other[:8]}, not to cluster {cluster[:8]}."
        return NodeStatus(node=node, address=place, trouble=trouble, other_cluster=other)
    return NodeStatus(
        node=node,
        address=place,
        leader=facts["leader"],
        term=int(facts["term"]),
        applied_index=int(facts["applied_index"]),
        version=facts["typed_raft_version"],
        knows=int(facts["knows"]) if "knows" in facts else None,
    )
