"""Network partitions between replicas."""

from collections.abc import Collection
from dataclasses import dataclass, field

from simulator.scenarios.ids import NodeId


@dataclass(slots=True)
class Partition:
    """Current connectivity between replicas: a two-way split, one-way isolation, a star, and individual cut links."""

    majority: frozenset[NodeId] | None = None
    """One side of a two-way split; None if there is no split."""
    mute: set[NodeId] = field(default_factory=set)
    """Replicas whose outgoing messages are all lost."""
    deaf: set[NodeId] = field(default_factory=set)
    """Replicas whose incoming messages are all lost."""
    hub: NodeId | None = None
    """Centre of a star topology, in which only its links work; None if there is no star."""
    links: set[tuple[NodeId, NodeId]] = field(default_factory=set)
    """Individually cut links, as (sender, receiver)."""
    names: tuple[NodeId, ...] = ()
    """IDs of all replicas in the cluster."""
    active: bool = False

    def split(self, majority: Collection[NodeId]) -> None:
        """Partition `majority` from the other replicas, replacing any earlier split."""
        self.majority = frozenset(majority)
        self.active = True

    def silence(self, name: NodeId) -> None:
        """Drop all messages sent by `name`."""
        self.mute.add(name)
        self.active = True

    def deafen(self, name: NodeId) -> None:
        """Drop all messages sent to `name`."""
        self.deaf.add(name)
        self.active = True

    def star(self, hub: NodeId) -> None:
        """Cut every link that does not involve `hub`, replacing any earlier star."""
        self.hub = hub
        self.active = True

    def cut(self, src: NodeId, dst: NodeId) -> None:
        """Drop all messages from `src` to `dst`."""
        self.links.add((src, dst))
        self.active = True

    def heal(self) -> None:
        """Restore all links."""
        self.hub = None
        self.links.clear()
        self.majority = None
        self.mute.clear()
        self.deaf.clear()
        self.active = False

    def cuts(self, src: NodeId, dst: NodeId) -> bool:
        """Return True if the partition blocks messages from `src` to `dst`."""
        if src in self.mute or dst in self.deaf or (src, dst) in self.links:
            return True
        if self.hub is not None and self.hub not in {src, dst}:
            return True
        return self.majority is not None and (src in self.majority) != (dst in self.majority)

    def is_cut(self, name: NodeId) -> bool:
        """Return True if `name` cannot exchange messages with a majority, counting itself."""
        in_minority = self.majority is not None and name not in self.majority
        if in_minority or name in self.mute or name in self.deaf:
            return True
        if self.hub is None and not self.links:
            return False
        reached = [other for other in self.names if not (self.cuts(name, other) or self.cuts(other, name))]
        return len({*reached, name}) <= len(self.names) // 2
