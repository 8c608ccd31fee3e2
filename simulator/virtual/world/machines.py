"""The simulated machines of the replicas: starting, failing and terminating processes, and their clocks and disks."""

from collections import Counter
from collections.abc import Callable, Mapping
from random import Random
from typing import Final, Protocol, assert_never

from messages.consensus import TransferLeadership
from messages.ids import DiskId, NodeId
from simulator.network.actions import Exit
from simulator.network.cluster import State
from simulator.scenarios.events import (
    DiskError,
    DiskFault,
    DiskFlip,
    DiskFull,
    DiskHang,
    DiskMisdirect,
    DiskRow,
    StoreHang,
)
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node
from simulator.virtual.world.threaded_node import ThreadedNode
from storage.errors import DamageError

_START_S: Final = (0.1, 0.4)
"""Minimum and maximum seconds from the start of a process until its actors run."""
_REFUSED: Final = 2
"""The exit code of a process that refuses to start."""
_DRIFTS: Final = 6
"""Maximum time for which a drifting clock keeps one rate, in longest election timeouts."""

_TRANSFER: Final = 3
"""Maximum time until a leadership transfer has completed or been abandoned, in longest election timeouts."""


class ReplicaFactory(Protocol):
    """Builds a node's actors when its process starts, and is notified when the process ends."""

    def build(self, node: Node) -> None:
        """Build and start the node's actors."""

    def failed(self, node: Node, error: Exception) -> None:
        """Handle the end of a node whose actor raised `error`."""

    def stopped(self, node: Node) -> None:
        """Handle the end of a node that the simulator terminated."""


class Machines:
    """Owns the processes and disks; each restart of a replica creates a new `Node` with its own clock."""

    def __init__(
        self, world: Environment, factory: ReplicaFactory, random: Random, refused: Callable[[NodeId, Exit], None]
    ) -> None:
        """Create the machines; `refused` is called for each process that exits before its actors start."""
        virtual = world.run.config.virtual
        self._world: Final = world
        self._factory: Final = factory
        self._random: Final = random
        self._refused: Final = refused
        self._clocks: Final = virtual.clocks
        self._date_back_s: Final = virtual.date_back_s
        self._drifts_s: Final = _DRIFTS * world.settings.election_timeout_max_ms / 1000
        self._transfer_s: Final = _TRANSFER * world.settings.election_timeout_max_ms / 1000
        config = world.run.config
        takes_time = config.redis is not None and config.redis.work_ms > 0
        has_hangs = any(isinstance(event, StoreHang) for event in config.all_events)
        self._node_class: Final = ThreadedNode if takes_time or has_hangs else Node
        self._incarnations: Final[Counter[NodeId]] = Counter()
        self._barred: Final[dict[NodeId, Exit]] = {}
        self.nodes: Final[dict[NodeId, Node]] = {}
        """The most recent process of each replica, alive or dead."""
        self.damaged: Final[Counter[str]] = Counter()
        """The number of corrupted disk rows, by kind of row."""
        self.stopped_by_damage = 0
        """The number of processes that stopped, or refused to start, because of disk corruption."""
        self.disks: Final = (
            {NodeId(name): Disk(DiskId(f"{name}-1")) for name in world.run.cluster.replicas}
            if world.run.config.durable
            else {}
        )

    @property
    def living(self) -> Mapping[NodeId, Node]:
        """The nodes whose process has not ended, including paused ones."""
        return {name: node for name, node in self.nodes.items() if not node.is_dead}

    def start(self, name: NodeId) -> None:
        """Start a replica's process; its actors run after a random start-up delay."""
        self._incarnations[name] += 1
        begins_at = self._world.now + self._random.uniform(*_START_S)
        self._world.at(begins_at, self._begin, (name, self._incarnations[name]))

    def _begin(self, process: tuple[NodeId, int]) -> None:
        """Verify the disk and build the node after the start-up delay, unless the process was killed meanwhile."""
        name, incarnation = process
        run = self._world.run
        is_wanted = run.cluster.replicas[RunId(name)].state is State.STARTING
        if run.over or not is_wanted or incarnation != self._incarnations[name]:
            return
        if name in self._barred:
            self._refused(name, self._barred[name])
            return
        disk = self.disks.get(name)
        if disk is not None and (refusal := _refusal(disk)) is not None:
            self.stopped_by_damage += 1
            self._refused(name, refusal)
            return
        clock_start, clock_rate = self._random.uniform(0, 1e6), self._clock_rate()
        back_s = (incarnation - 1) * self._date_back_s
        node = self._node_class(
            self._world, name, incarnation, clock_start=clock_start, clock_rate=clock_rate, disk=disk, back_s=back_s
        )
        self.nodes[name] = node
        self._world.monitor.enter(node)
        self._factory.build(node)
        for peer in self.nodes.values():
            if peer is not node:
                peer.reconnect(name)
        if self._clocks == "drifting":
            self._drift(node)

    def bar(self, name: NodeId, how: Exit) -> None:
        """Make each later process of a replica exit at once, which is no failure."""
        self._barred[name] = how
        self._world.run.cluster.replicas[RunId(name)].may_fail = True

    def _drift(self, node: Node) -> None:
        """Set the clock rate randomly to its lower or upper bound, and schedule the next change."""
        if not node.is_dead:
            node.drift(self._clock_rate())
            self._world.at(self._world.now + self._random.uniform(0, self._drifts_s), self._drift, node)

    def _clock_rate(self) -> float:
        """Choose a clock rate: exact, random within the allowed error, or at one of its bounds."""
        error = self._world.settings.clock_error_percent / 100
        match self._clocks:
            case "exact":
                return 1.0
            case "random":
                return 1 + self._random.uniform(-error, error)
            case "extreme" | "drifting":
                return 1 + self._random.choice((-error, error))
            case _:
                assert_never(self._clocks)

    def terminate(self, name: NodeId) -> Exit:
        """Kill a replica's process immediately, and return its exit status."""
        node = self.nodes.get(name)
        if node is not None and not node.is_dead:
            node.is_dead = True
            node.crash(self._random.random)
            self._factory.stopped(node)
        return Exit(code=0)

    def hand_over(self, name: NodeId) -> None:
        """Make a replica transfer its leadership; do nothing if its process is not running."""
        node = self.nodes.get(name)
        if node is not None and not node.is_dead:
            node.hands_over_until = self._world.now + self._transfer_s
            node.consensus.tell(TransferLeadership(at=node.now()))

    def hang_store(self, name: NodeId, seconds: float) -> None:
        """Block a running replica's store for `seconds`."""
        node, now = self.nodes[name], self._world.now
        assert isinstance(node, ThreadedNode), "this event needs a node with simulated threads"
        node.hang_store(now + seconds)
        self._world.disturbances.hang(name, now, now + seconds)

    def inject_disk_fault(self, name: NodeId, event: DiskFault) -> None:
        """Make a replica's disk full, broken or hanging, or corrupt one of its rows."""
        disk = self.disks[name]
        match event:
            case DiskFull():
                disk.is_full = True
            case DiskError():
                disk.is_broken = True
            case DiskHang():
                disk.hangs = True
            case DiskFlip() | DiskMisdirect():
                self._damage(disk, event.row, is_misdirected=isinstance(event, DiskMisdirect))
            case _:
                assert_never(event)

    def _damage(self, disk: Disk, kind: DiskRow, *, is_misdirected: bool) -> None:
        """Corrupt a random row of this kind, or of any kind if there is none; with a single row, always by a
        bit flip.
        """
        rows = disk.rows()
        row = self._random.choice([row for row in rows if row.kind == kind] or rows)
        if is_misdirected and len(rows) > 1:
            other = self._random.choice([each for each in rows if each != row])
            disk.damage.misdirect(row, other, disk.content(other))
        else:
            disk.damage.flip(row, disk.content(row), self._random.random())
        self.damaged[row.kind] += 1

    def wipe(self, name: NodeId) -> None:
        """Replace a replica's disk with an empty one."""
        self.disks[name] = Disk(DiskId(f"{name}-{self._incarnations[name] + 1}"))

    def is_introduced(self, name: NodeId) -> bool:
        """Return True if the replica may vote: it has no disk, or its disk records that its id is registered."""
        disk = self.disks.get(name)
        return disk is None or (name, disk.name) in disk.disks

    def heal_disks(self) -> None:
        """End the full and hanging faults of all disks, and wake the actors that were blocked on them."""
        for name, disk in self.disks.items():
            disk.heal()
            if name in self.nodes:
                self.nodes[name].unhang()

    @property
    def have_bad_disks(self) -> bool:
        """True if the disk of any running node is full, broken or hanging."""
        return any(self.disks[name].is_bad for name in self.living if name in self.disks)

    def fail(self, name: NodeId, error: Exception) -> Exit:
        """End the process of a node whose actor raised (Raft assumes fail-stop), and return its exit status."""
        node = self.nodes[name]
        node.is_dead = True
        self.stopped_by_damage += isinstance(error, DamageError)
        self._factory.failed(node, error)
        return Exit(code=1, last_words=f"{type(error).__name__}: {error}")


def _refusal(disk: Disk) -> Exit | None:
    """Return the exit status of a process that refuses to start on a corrupt disk; None if the disk is intact."""
    try:
        disk.verify_all()
    except DamageError as error:
        return Exit(code=_REFUSED, last_words=str(error))
    return None
