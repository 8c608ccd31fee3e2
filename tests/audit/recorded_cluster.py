"""A cluster in virtual time that leaves real trails: a replica's files, as a process would have written them.

Nobody waits for anything: half a minute of a cluster's life takes less than a second. What happens to it is told by
`tests.audit.stories`: `python -m tests.audit.stories DIRECTORY SEED` writes the trails of one of them.
"""

import traceback
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from actors.settings import Settings
from actors.wiring import Replica
from messages.ids import Instant, NodeId
from recording import Recorder, source_digest, wire_recorded
from tests.actors.cluster import Cluster, Node
from trail import Did, DirectTrail, Level, Opening, Rotation, Took, audit_log
from util.version import VERSION

CODE: Final = source_digest()
"""Looked up once: it reads every file."""

WALL: Final = 1_790_000_000.0
"""When the cluster's time begins, in seconds since 1970."""


class NodeTrailWriter:
    """Writes one node's trail, by the time that all nodes share; `level` says how much of it."""

    def __init__(self, directory: Path, node: Node, replica: Replica, rotation: Rotation, level: Level) -> None:
        self._cluster: Final = node.cluster
        self._node: Final = node
        self.level: Final = level
        self.clock: Final = node.clock
        opening = Opening(
            node=replica.me,
            peers=replica.peers,
            settings=replica.settings,
            seed=replica.seed,
            storage="memory",
            level=level,
            version=VERSION,
            code=CODE,
        )
        self._trail: Final = DirectTrail(directory, opening, rotation=rotation, clock=self.now, wall=self._wall)
        self.recorder: Final = Recorder(self, node=replica.me, clock=self.now, logical_clock=self.clock)
        self.audit: Final = audit_log(
            self._trail.write, node=replica.me, clock=self.now, logical_clock=lambda: self.clock.value, level=level
        )

    def now(self) -> Instant:
        """The cluster's time: a node's own clock may be wrong."""
        return Instant(self._cluster.now)

    def _wall(self) -> float:
        return WALL + self._cluster.now

    def record(self, record: Took | Did, weight_bytes: int = 0) -> None:
        """What an actor took or did."""
        if self.level == "full":
            self._trail.record(record, weight_bytes)

    def failed(self, error: Exception) -> None:
        """Record that an actor has raised `error`."""
        text = "".join(traceback.format_exception(error))
        handling = self.recorder.here.cause
        self.audit.critical("node.failed", actor="node", handling=handling, error=repr(error), traceback=text)

    def close(self) -> None:
        """The trail ends; a node that still lives says so."""
        if not self._node.is_dead:
            self.audit.info("node.stopped", actor="node", signal="SIGTERM")
        self._trail.close()


class RecordedCluster(Cluster):
    """A cluster whose nodes are recorded into `directory`; `close` ends their trails.

    A node of which an actor fails is dead from then on. Nodes in `quiet` write named events only.
    """

    def __init__(
        self,
        directory: Path,
        size: int,
        seed: int,
        settings: Settings,
        *,
        rotation: Rotation = Rotation(),  # noqa: B008  # frozen
        quiet: Sequence[NodeId] = (),
    ) -> None:
        self._directory: Final = directory
        self._rotation: Final = rotation
        self._quiet: Final = quiet
        self.notebooks: Final[dict[NodeId, NodeTrailWriter]] = {}
        super().__init__(size, seed, settings, wiring=self._wire)

    def _wire(self, node: Node, replica: Replica, /, *, started_at: Instant) -> None:
        level: Level = "events" if replica.me in self._quiet else "full"
        writer = NodeTrailWriter(self._directory, node, replica, self._rotation, level)
        self.notebooks[replica.me] = writer
        writer.audit.info("node.started", actor="node", version=VERSION, port=0)
        told = replace(replica, audit=writer.audit)
        wire_recorded(node, told, node, writer.recorder, started_at=started_at)

    def _step(self, mailbox) -> None:
        try:
            mailbox.take()
        except Exception as error:  # noqa: BLE001 # any exception stops the node
            self.notebooks[mailbox.node.name].failed(error)
            mailbox.node.is_dead = True

    def close(self) -> None:
        """Close all trails."""
        for writer in self.notebooks.values():
            writer.close()
