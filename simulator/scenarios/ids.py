"""The ids of replicas and clients, as they appear in every message."""

from typing import Final, NewType

NodeId = NewType("NodeId", str)
"""The id of a replica or client: four upper-case hexadecimal digits."""

BROADCAST: Final = NodeId("FFFF")
"""The destination id that addresses all other replicas."""

NOBODY: Final = NodeId("FFFF")
"""The leader id in a message whose sender knows no leader."""

CLIENT_COUNT: Final = 8
CLIENT_ID_GAP: Final = 16


def replica_ids(count: int) -> tuple[NodeId, ...]:
    """Return the ids of `count` replicas, from `0000` upward."""
    return tuple(NodeId(f"{number:04X}") for number in range(count))


def client_ids(replicas: int) -> tuple[NodeId, ...]:
    """Return the client ids for a cluster of this size; they do not overlap the replica ids."""
    first = replicas + CLIENT_ID_GAP
    return tuple(NodeId(f"{number:04X}") for number in range(first, first + CLIENT_COUNT))


def outsider_ids() -> tuple[NodeId, ...]:
    """Return the sender ids for hostile datagrams that come from neither a replica nor a client."""
    return tuple(NodeId(f"{number:04X}") for number in range(0xBAD0, 0xBAD8))
