"""Resolution of a scenario event's target ("leader", "follower", "random" or an ID) to a replica."""

import random
from typing import Final

from simulator.network.cluster import Cluster
from simulator.scenarios.ids import NodeId


class ReplicaSelector:
    """Selector of live replicas for scenario events; `rng` chooses if several match."""

    def __init__(self, cluster: Cluster, rng: random.Random) -> None:
        self._cluster: Final = cluster
        self._rng: Final = rng

    def leader(self) -> NodeId | None:
        """Return the presumed leader if it is alive, else None."""
        leader = self._cluster.leader
        return leader if leader is not None and self._cluster.is_living(leader) else None

    def of(self, wanted: str, other_than: NodeId | None = None) -> NodeId | None:
        """Return a live replica that matches `wanted` (an ID or a role), chosen at random; None if none matches."""
        living = [name for name in self._cluster.living() if name != other_than]
        leader = self.leader()
        match wanted:
            case "leader":
                candidates = [name for name in living if name == leader]
            case "follower":
                candidates = [name for name in living if name != leader]
            case "random":
                candidates = living
            case _:
                candidates = [name for name in living if name == wanted]
        return self._rng.choice(candidates) if candidates else None

    def some(self, others: list[NodeId], count: int) -> list[NodeId]:
        """Return `count` random replicas from `others`, or all of them if there are fewer."""
        return self._rng.sample(others, min(count, len(others)))
