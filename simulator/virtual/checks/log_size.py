"""Memory is bounded by the state, not by history: what a snapshot includes is dropped, but for a margin (Raft §7)."""

from __future__ import annotations

from typing import Final

from actors.snapshot_readers import HELD_BACK_ENTRIES_MAX, HELD_BACK_MAX
from kvstore.store.actor import Store
from messages.log_store import SaveSnapshot
from messages.state_machine import Apply
from simulator.network.cluster import State
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

_MACHINES: Final = ("state_machine", "store")
"""What may apply the log: one of them."""

KEEPS_LITTLE: Final = "a replica drops what its snapshot includes, but for what it was told to keep (Raft §7)"


class LogSizeCheck:
    """Looks, when a run is over, at how many entries each replica keeps that has lived until then.

    They are the margin, what came since the last snapshot, and what is not applied yet; and of a process that has taken
    none, what its disk held when it began. Who has given its snapshot to somebody may wait for that one with the next
    snapshot, and keeps what follows, up to the log store's own bounds.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world

    def conclude(self) -> None:
        """Report whoever keeps too many; not who has yet to apply, or to tell its log store, or that to read it."""
        for name, node in self._world.machines.nodes.items():
            if not self._has_lived(node):
                continue
            shown = self._world.monitor.replicas[name]
            kept, bound = shown.log.last_index - shown.first_index + 1, self.bound_of(node)
            has_yet_to = node.holds("log_store", SaveSnapshot) or any(node.holds(name, Apply) for name in _MACHINES)
            if kept > bound and not has_yet_to and not _saves_soon(node):
                sentence = f"{name} keeps {kept} entries of its log, and may keep {bound}"
                self._world.monitor.report(KEEPS_LITTLE, sentence, "liveness")

    def _has_lived(self, node: Node) -> bool:
        """Whether it was ended with the run, and neither before nor while it stood still."""
        replica = self._world.run.cluster.replicas[RunId(node.name)]
        return not node.is_paused and (replica.state, replica.incarnation) == (State.ENDED, node.incarnation)

    def bound_of(self, node: Node) -> int:
        """How many entries it may keep."""
        settings = self._world.settings
        shown = self._world.monitor.replicas[node.name]
        waiting = max(shown.log.last_index - (shown.last_applied or 0), 0)
        held_back = max(HELD_BACK_ENTRIES_MAX, HELD_BACK_MAX * settings.snapshot_entries)
        read = held_back + HELD_BACK_ENTRIES_MAX if node.gives_snapshot else 0
        return settings.snapshot_margin + settings.snapshot_entries + waiting + node.entries_found + read


def _saves_soon(node: Node) -> bool:
    """Whether its store is about to tell the log store of more."""
    machine = node.state_machine
    return isinstance(machine, Store) and machine.saves_soon(node.now())
