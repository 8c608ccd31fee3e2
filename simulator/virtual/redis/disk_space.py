"""A disk of limited size: the samples of its free space, and the check that a lagging follower does not fill it."""

from typing import Final

from messages.address import Address
from messages.entry import characters_in
from messages.log_store import DiskSpaceSampled
from messages.snapshot import characters_of
from simulator.virtual.world.node import Node

LEAVES_SPACE: Final = "the entries that a node keeps for a follower's snapshot do not fill its disk"

_INTERVAL_S: Final = 0.1
_OVERFULL_S: Final = 1.0
"""Seconds in which a node must react to a sample that shows no free space."""


class DiskSpace:
    """Tells the log store of a process how much of `size_bytes` is free, as a real node's thread does.

    The disk itself refuses no write, so that a run shows whether the node has made room.
    """

    def __init__(self, node: Node, log_store: Address[DiskSpaceSampled], size_bytes: int) -> None:
        assert node.disk is not None, "only a disk has a size"
        self._node: Final = node
        self._disk: Final = node.disk
        self._log_store: Final = log_store
        self._size_bytes: Final = size_bytes
        self._fitted_at = node.world.now
        node.later(_INTERVAL_S, self._sample)

    def _sample(self) -> None:
        node, disk, world = self._node, self._disk, self._node.world
        node.later(_INTERVAL_S, self._sample)
        free_bytes = self._size_bytes - characters_in(tuple(disk.entries)) - characters_of(disk.records.items())
        self._log_store.tell(DiskSpaceSampled(free_bytes=max(free_bytes, 0)))
        usual = world.settings.snapshot_margin + 2 * world.settings.snapshot_entries
        kept = node.last_applied - disk.first + 1 - usual
        if free_bytes >= 0 or kept <= 0 or not node.gives_snapshot or disk.is_bad:
            self._fitted_at = world.now
        elif world.now > max(self._fitted_at, node.resumed_at, world.disturbances.until) + _OVERFULL_S:
            sentence = f"{node.name} keeps {kept} entries for a follower, and its disk lacks {-free_bytes} bytes"
            world.monitor.report(LEAVES_SPACE, sentence, "liveness")
