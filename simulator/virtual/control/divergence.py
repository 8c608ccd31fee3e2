"""The control actors in a start from older copies, and the check that they report each node that stops as diverged."""

from functools import partial
from random import Random
from typing import Final

from kvstore.wiring import ServingActors
from messages.address import LateAddress
from messages.ids import NodeId
from messages.kvstore.integrity import IntegrityMessage
from protocol.health.report import DIVERGED_REPORTS_S, State
from server.control.messages import Assessed
from server.wiring import Control
from simulator.network.actions import Exit
from simulator.scenarios.events import Restart
from simulator.virtual.control.host import VirtualHosts
from simulator.virtual.control.machine import ControlledNode, Files
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

REPORTS_LOST_WRITES: Final = "the running nodes report a member as diverged if, and only if, it has stopped as such"

_HEARD_S: Final = 1.0
"""Seconds in which a running node hears a peer's report, and stores what follows from it."""
_ABSENT_S: Final = 2.5
_RESTART_AFTER_S: Final = 4.0
"""Seconds after the first stop: for which one node may be down, and after which all restart."""


class DivergenceReports(VirtualHosts):
    """Gives each process of `world` its `Control`, and shuts a diverged node down as a real process does."""

    def __init__(self, world: World, rng: Random) -> None:
        super().__init__(world, rng)
        self._files: Final = {NodeId(name): Files(priority=0) for name in world.run.cluster.replicas}
        self._nodes: Final[dict[NodeId, ControlledNode]] = {}
        self._witnesses: Final[dict[NodeId, set[NodeId]]] = {}
        """For each diverged node, the peers that ran while it was stopping."""

    def build(self, node: Node, serving: ServingActors, results: LateAddress[IntegrityMessage]) -> Control:
        """Create the host of a new process. Call it before its actors are spawned, and `start` afterwards."""
        host = self.hosts[node.name] = self._nodes[node.name] = ControlledNode(
            world=self._world,
            node=node,
            files=self._files[node.name],
            serving=serving,
            nodes=self._nodes,
            links=self._links,
            rng=self._rng,
            on_assessed=self._check_verdict,
        )
        results.bind(host)
        return host.control

    def stop(self, node: Node, how: Exit) -> None:
        """Shut down a node that has found out that the leader lacks its committed entries."""
        world, host = self._world, self._nodes[node.name]
        if not any(each.is_diverged for each in self._files.values()):
            self._plan_restarts([name for name in self._files if name != node.name])
        host.files.is_diverged = True
        world.machines.bar(node.name, how)
        host.stop(how, linger_s=DIVERGED_REPORTS_S * world.settings.wait_scale)
        node.later(_HEARD_S, partial(self._note_witnesses, node.name))

    def _plan_restarts(self, others: list[NodeId]) -> None:
        """Let one node miss the notice in some runs. Later all restart at once, so that only their files remember."""
        run, now = self._world.run, self._world.now
        if self._rng.random() < 0.5:
            run.play_at(now, Restart(time=0, replica=self._rng.choice(others), after_s=_ABSENT_S))
        for name in others:
            run.play_at(now + _RESTART_AFTER_S, Restart(time=0, replica=name, after_s=0.1))

    def _settled(self) -> list[ControlledNode]:
        """Return the nodes that have run for long enough to have heard their peers, and are not stopping."""
        running = (each for each in self._nodes.values() if each.is_running and each.stopping_since is None)
        return [each for each in running if self._world.now - each.started_at >= 2 * _HEARD_S]

    def _note_witnesses(self, name: NodeId) -> None:
        self._witnesses[name] = {each.name for each in self._settled()}

    def _check_verdict(self, host: ControlledNode, assessed: Assessed) -> None:
        """Check that a node names no wrong member, and each diverged one of which a running node has heard."""
        report = self._world.monitor.report
        named = {NodeId(each.node) for each in assessed.cluster.problems if each.kind == State.DIVERGED}
        for name in sorted(named):
            if not self._files[name].is_diverged:
                report(REPORTS_LOST_WRITES, f"{host.name} reports {name}, which has not diverged", "liveness")
        settled = {each.name for each in self._settled()}
        for name, witnesses in self._witnesses.items():
            if host.name in settled and witnesses & settled and name not in named:
                report(REPORTS_LOST_WRITES, f"{host.name} does not report that {name} has diverged", "liveness")
