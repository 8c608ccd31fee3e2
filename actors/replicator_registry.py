"""The replicators of a replica: one for each member that there is, or ever was; hired when it is first asked for."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from messages.address import Address
from messages.ids import NodeId
from messages.replicator import ReplicatorMessage


class ReplicatorRegistry(Mapping[NodeId, Address[ReplicatorMessage]]):
    """Where to reach the replicator of a peer; `build` makes the one of a peer that is new.

    Whoever was a member keeps its replicator, which sleeps, and wakes up if it comes back. Only Consensus asks for new
    ones; others ask for those that have told them something, and so are there.
    """

    def __init__(self, build: Callable[[NodeId], Address[ReplicatorMessage]]) -> None:
        self._build: Final = build
        self._spawned: Final[dict[NodeId, Address[ReplicatorMessage]]] = {}

    def __getitem__(self, peer: NodeId) -> Address[ReplicatorMessage]:
        return self._spawned.get(peer) or self.spawn(peer)

    def spawn(self, peer: NodeId) -> Address[ReplicatorMessage]:
        """Build the replicator of a peer that has none."""
        replicator = self._spawned[peer] = self._build(peer)
        return replicator

    def __iter__(self) -> Iterator[NodeId]:
        return iter(tuple(self._spawned))

    def __len__(self) -> int:
        return len(self._spawned)

    hire = spawn  # deprecated name
