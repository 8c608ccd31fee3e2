"""The cluster as a node describes it to Sentinel and Cluster clients."""

from dataclasses import dataclass
from typing import Literal, TypeAlias

from messages.ids import NodeId
from messages.message import Message

Dismissal: TypeAlias = Literal["none", "except_readonly", "all"]
"""Which client connections to close after a topology change. Each first gets the replies to its pending requests."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeAddress(Message):
    """A member and its advertised address. `is_up` is False if clients should avoid it."""

    node: NodeId
    host: str
    port: int
    is_up: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Topology(Message):
    """One node's view of the members. Clients are sent to `master`; if there is none, `trouble` gives the reason."""

    cluster: str
    me: NodeAddress
    others: tuple[NodeAddress, ...]
    quorum: int
    master: NodeAddress | None
    trouble: str


@dataclass(frozen=True, slots=True, kw_only=True)
class TopologyChanged(Message):
    """A new topology, with the nodes to announce as `lost` or `returned`, and the connections to close."""

    topology: Topology
    lost: tuple[NodeAddress, ...]
    returned: tuple[NodeAddress, ...]
    dismissal: Dismissal
    is_stopping: bool = False
    """True from the start of a graceful shutdown. Attached clients leave then, before the others are dismissed."""
