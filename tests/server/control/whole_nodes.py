"""Scripted runs of the simulator's whole nodes, which record each verdict instead of checking it."""

from dataclasses import dataclass, field
from unittest.mock import patch

from simulator.scenarios.config import Config, Redis, Virtual
from simulator.virtual import simulate
from simulator.virtual.control import cluster
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.machine import ControlledNode, Files
from simulator.virtual.control.peers import VirtualPeers
from simulator.virtual.world.world import World

ENVIRONMENT = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "500",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "900",
    "RAFT_HEARTBEAT_MS": "100",
    "RAFT_THRIFTY": "0",
}
START_S = 4.0
"""Seconds in which the cluster forms. All other times count from its end, as those of events do."""


@dataclass
class WholeNodes:
    """A scenario. `tasks` has pairs of a time and a function, which gets the nodes by name.

    `delay_s(time, receiver)` is added to the latency of all messages. `edit(node, report)` returns the health report
    that is sent, if any.
    """

    seconds: float
    events: tuple = ()
    tasks: tuple = ()
    size: int = 3
    delay_s: object = lambda _time, _receiver: 0.0
    edit: object = lambda _node, report: report
    _verdicts: list = field(default_factory=list)

    def between(self, begin: float, end: float, node: str | None = None) -> list:
        """Return the verdicts on the cluster in this period, of one node or of all."""
        found = [health for at, health in self._verdicts if begin <= at <= end and node in {None, health.node}]
        assert found
        return found

    def run(self, seed: int = 1) -> WholeNodes:
        config = Config(
            lifetime=self.seconds,
            replicas=self.size,
            founders=self.size,
            requests=20,
            start_wait=START_S,
            end_wait=1.0,
            durable=True,
            environment=ENVIRONMENT,
            virtual=Virtual(latency_ms=(0.3, 3.0)),
            extra_events=self.events,
            redis=Redis(clients=1, control=True),
        )
        deliver, carry, send = World._deliver, VirtualPeers._carry, ControlledNode.send_report

        def schedule_tasks(facts, _rng) -> None:
            for at, task in self.tasks:
                facts.world.at(START_S + at, task, facts.nodes)

        def record(hosts, _node, assessed) -> None:
            self._verdicts.append((hosts._world.now - START_S, assessed.cluster))

        def deliver_late(world, action, at) -> None:
            deliver(world, action, at + self.delay_s(world.now - START_S, action.to))

        def carry_late(peers, name, task) -> None:
            world = peers.node.world
            world.at(world.now + self.delay_s(world.now - START_S, name), lambda _: carry(peers, name, task), None)

        def send_edited(node, report, at) -> None:
            if (edited := self.edit(node, report)) is not None:
                send(node, edited, at)

        with (
            patch.multiple(cluster, ArchiverWorkload=schedule_tasks, Files=lambda **_: Files(priority=0)),
            patch.multiple(cluster.ControlledCluster, _on_assessed=record, _damage_leader=lambda *_: None),
            patch.object(cluster.ControlledCluster, "_plan_full_disk"),
            patch.object(Facts, "report"),
            patch.object(World, "_deliver", deliver_late),
            patch.object(VirtualPeers, "_carry", carry_late),
            patch.object(ControlledNode, "send_report", send_edited),
        ):
            simulate(config, seed)
        assert self.between(self.seconds - 0.5, self.seconds), "the run has ended early"
        return self
