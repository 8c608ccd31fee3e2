"""Log compaction check: entries covered by a snapshot are dropped, except a margin, which bounds memory (Raft §7)."""

from typing import Final

from actors.snapshots.readers import HELD_BACK_ENTRIES_MAX, HELD_BACK_MAX
from kvstore.store.actor import Store
from messages.log_store import SaveSnapshot
from messages.state_machine import Apply
from simulator.network.cluster import State
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

_MACHINES: Final = ("state_machine", "store")
"""Names of the actors that apply the log; a node has one of the two."""

KEEPS_LITTLE: Final = "a replica drops what its snapshot includes, but for what it was told to keep (Raft §7)"


class LogSizeCheck:
    """Checks, at the end of a run, the number of log entries retained by each replica that is still running.

    A replica may retain the margin, the entries since its last snapshot, and unapplied entries; and, if its process has
    taken no snapshot yet, the entries it found on disk at start. A replica that has sent its snapshot to a follower may
    postpone the next one and retain later entries, up to the log store's own limits.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world

    def conclude(self) -> None:
        """Report each replica that retains too many entries, unless an apply or a snapshot save is still pending."""
        for name, node in self._world.machines.nodes.items():
            if not self._has_lived(node):
                continue
            shown = self._world.monitor.replicas[name]
            kept, bound = shown.log.last_index - shown.first_index + 1, self.bound_of(node)
            has_yet_to = node.holds("log_store", SaveSnapshot) or any(node.holds(name, Apply) for name in _MACHINES)
            if kept > bound and not has_yet_to and not _saves_soon(node):
                sentence = f"{name} keeps {kept} log entries; the maximum is {bound}"
                self._world.monitor.report(KEEPS_LITTLE, sentence, "liveness")

    def _has_lived(self, node: Node) -> bool:
        """Return True if the node ran until the end of the run and was not paused then."""
        replica = self._world.run.cluster.replicas[RunId(node.name)]
        return not node.is_paused and (replica.state, replica.incarnation) == (State.ENDED, node.incarnation)

    def bound_of(self, node: Node) -> int:
        """Return the maximum number of log entries that the node may retain."""
        settings = self._world.settings
        shown = self._world.monitor.replicas[node.name]
        waiting = max(shown.log.last_index - (shown.last_applied or 0), 0)
        held_back = max(HELD_BACK_ENTRIES_MAX, HELD_BACK_MAX * settings.snapshot_entries)
        read = held_back + HELD_BACK_ENTRIES_MAX if node.gives_snapshot else 0
        return settings.snapshot_margin + settings.snapshot_entries + waiting + node.entries_found + read


def _saves_soon(node: Node) -> bool:
    """Return True if the node's store is about to send the log store a snapshot update."""
    machine = node.state_machine
    return isinstance(machine, Store) and machine.saves_soon(node.now())
