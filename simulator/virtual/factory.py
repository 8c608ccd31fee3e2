"""How a node is built: the production wiring, with ports of this world; and what its named events are good for."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import UNSET
from structlog.typing import EventDict

from actors.settings import Settings
from actors.storage import MemoryStorage, SyncedMemoryStorage
from actors.wiring import Application, Replica, wire
from messages.consensus import Restored, RestoredChunk
from messages.framing import UDP
from messages.ids import NodeId
from messages.members import Founded
from recording import wire_recorded
from simulator.virtual.process_trail import ProcessTrail
from simulator.virtual.redis.serving import FRAMING, RedisNodeBuilder, process_of
from simulator.virtual.world.disk_storage import DiskStorage
from simulator.virtual.world.monitored_storage import MonitoredStorage
from simulator.virtual.world.node import Node
from simulator.virtual.world.operator import Operator, OperatorAddress
from trail import audit_log

_OF_ROLES: Final = frozenset({"role.changed", "term.advanced"})
_HANDED_OVER: Final = frozenset({"leadership.kept", "leadership.not_held", "leadership.transferred"})
_IMPOSSIBLE: Final = "message.impossible"
_FAILED: Final = "command.failed"
COMMANDS_WORK: Final = "no command of a Redis client raises anything but a refusal"
_ANSWERS_ANOTHER_TERM: Final = "it answers what was never sent"
"""In this term: what was sent in an earlier one is answered in the one that the answer is sent in."""
HONEST: Final = "replicas that keep the rules do not find one another's messages impossible"


class WiredFactory:
    """Wires the actors of nodes, and counts what they say; `seed` is the run's.

    With `serving`, nodes serve Redis clients.
    """

    def __init__(
        self, names: tuple[NodeId, ...], settings: Settings, seed: int, serving: RedisNodeBuilder | None = None
    ) -> None:
        self._serving: Final = serving
        self._names: Final = names
        self._settings: Final = settings
        self._seed: Final = seed
        self._said: Final[Counter[tuple[str, object]]] = Counter()
        self.operator: Operator | None = None
        """Where members come and go."""

    def build(self, node: Node) -> None:
        """Build the node's actors, and have them start."""

        def write(record: EventDict) -> None:
            self.heard(node, record)

        disk = node.disk
        storage: MemoryStorage
        if disk is not None:
            storage = node.storage = DiskStorage(disk)
        else:
            storage = SyncedMemoryStorage() if node.world.syncs else MemoryStorage()
        restored: tuple[Founded | RestoredChunk | Restored, ...] = () if disk is None else disk.restored()
        peers = tuple(name for name in self._names if name != node.name)
        if self.operator is not None:
            known = self.operator.noted_by(node.name)
            restored = (Founded(configuration=known, knows=self.operator.release_of(node)), *restored)
            peers = tuple(member.node for member in known.members if member.node != node.name)
        node.world.monitor.restored(node, restored)
        audit = audit_log(write, node=node.name, clock=node.now, logical_clock=lambda: node.clock.value, level="events")
        replica = Replica(
            me=node.name,
            peers=peers,
            settings=self._settings,
            seed=self.seed_of(node),
            audit=audit,
            datagrams=node,
            storage=MonitoredStorage(node, storage),
            restored=restored,
            storage_waits=disk is not None,
            framing=UDP if self._serving is None else FRAMING,
            superior=None if self.operator is None else OperatorAddress(self.operator, node),
        )
        self.wire(node, replica)

    def seed_of(self, node: Node) -> str:
        """What seeds the dice of the node's actors; a process that comes back has others."""
        return f"{self._seed}" if node.incarnation == 1 else f"{self._seed}.{node.incarnation}"

    def wire(self, node: Node, replica: Replica) -> None:
        """Build the actors."""
        node.consensus = wire(node, replica, started_at=node.now(), application=self.application(node))

    def application(self, node: Node) -> Application | None:
        """What stands on the log of a node, if it is no state machine of the contract."""
        return None if self._serving is None else partial(self._serving.build, node)

    def heard(self, node: Node, record: EventDict) -> None:
        """Somebody said something."""
        event = record["event"]
        self._said[event, record.get("reason", record.get("refusal", record.get("answer")))] += 1
        if event in _OF_ROLES:
            node.world.monitor.said(node, event, record)
        elif event == _IMPOSSIBLE:
            self._impossible(node, record)
        elif event == _FAILED:
            sentence = f"{record['command']} raises {record['error']} at {node.name}"
            node.world.monitor.report(COMMANDS_WORK, sentence, "assertions")
        elif event in _HANDED_OVER:
            node.hands_over_until = 0.0

    def _impossible(self, node: Node, record: EventDict) -> None:
        """A replica drops what cannot be: where nobody else can have sent it, its sender is wrong, or it is itself."""
        world = node.world
        if not world.run.config.has_forgers and record["reason"] != _ANSWERS_ANOTHER_TERM:
            sentence = f"{node.name} drops {record['type']} of {record['peer']}: {record['reason']}"
            world.monitor.report(HONEST, sentence, "assertions")

    def events(self) -> dict[str, int]:
        """How often each event was said, by its name and what tells its kinds apart."""
        named = {event if kind is None else f"{event}: {kind}": count for (event, kind), count in self._said.items()}
        return dict(sorted(named.items()))

    def close(self) -> None:
        """Nothing is left to be done."""

    def failed(self, node: Node, error: Exception) -> None:  # noqa: ARG002  # only who writes it down needs it
        """Its process is gone."""
        self.stopped(node)

    def stopped(self, node: Node) -> None:
        """Likewise."""
        if self._serving is not None:
            self._serving.ended(node)


class RecordedFactory(WiredFactory):
    """The same, and every node leaves a trail in `directory`, as its process would."""

    def __init__(
        self,
        names: tuple[NodeId, ...],
        settings: Settings,
        seed: int,
        directory: Path,
        serving: RedisNodeBuilder | None = None,
    ) -> None:
        super().__init__(names, settings, seed, serving)
        self._directory: Final = directory
        self._trails: Final[dict[Node, ProcessTrail]] = {}

    def wire(self, node: Node, replica: Replica) -> None:
        """Build the actors around recording seams."""
        trail = self._trails[node] = ProcessTrail(
            self._directory,
            node,
            replica,
            hear=lambda record: self.heard(node, record),
            process=UNSET if self._serving is None else process_of(node),
        )
        trail.audit.info("node.started", actor="node", version=trail.version, port=0)
        told = replace(replica, audit=trail.audit)
        node.consensus = wire_recorded(
            node, told, node, trail.recorder, started_at=node.now(), application=self.application(node)
        )

    def failed(self, node: Node, error: Exception) -> None:
        """The trail ends with the reason."""
        super().stopped(node)
        self._trails[node].failed(error)

    def stopped(self, node: Node) -> None:
        """The trail ends."""
        super().stopped(node)
        self._trails[node].stopped()

    def close(self) -> None:
        """Nobody writes any more."""
        for trail in self._trails.values():
            trail.close()
