"""The registry of a replica's replicator actors, which spawns each one on first use."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from messages.address import Address
from messages.ids import NodeId
from messages.replicator import ReplicatorMessage


class ReplicatorRegistry(Mapping[NodeId, Address[ReplicatorMessage]]):
    """Maps each peer to the address of its replicator. `build` spawns the replicator for a new peer.

    A removed member keeps its idle replicator, in case it returns. Only Consensus looks up new peers; other actors look
    up only replicators that have sent them a message.
    """

    def __init__(self, build: Callable[[NodeId], Address[ReplicatorMessage]]) -> None:
        self._build: Final = build
        self._spawned: Final[dict[NodeId, Address[ReplicatorMessage]]] = {}

    def __getitem__(self, peer: NodeId) -> Address[ReplicatorMessage]:
        return self._spawned.get(peer) or self.spawn(peer)

    def spawn(self, peer: NodeId) -> Address[ReplicatorMessage]:
        """Spawn and register the replicator for a peer that has none."""
        replicator = self._spawned[peer] = self._build(peer)
        return replicator

    def __iter__(self) -> Iterator[NodeId]:
        return iter(tuple(self._spawned))

    def __len__(self) -> int:
        return len(self._spawned)

    hire = spawn  # deprecated name
