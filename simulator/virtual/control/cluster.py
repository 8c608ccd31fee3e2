"""The control actors of all nodes of a run, with their workloads and checks."""

from collections.abc import Callable
from random import Random
from typing import Final

from actors.runtime.interface import Handler
from kvstore.wiring import ServingActors
from messages.address import LateAddress
from messages.ids import NodeId
from messages.kvstore.integrity import DigestComputed, IntegrityMessage
from server.control.messages import Assessed
from server.wiring import Control
from simulator.network.actions import Exit
from simulator.network.cluster import State
from simulator.scenarios.config import Redis
from simulator.virtual.control.archivers import ArchiverWorkload
from simulator.virtual.control.data import DifferentData
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.health import PREFERRED, HealthCheck
from simulator.virtual.control.host import VirtualHosts
from simulator.virtual.control.machine import ControlledNode, Files
from simulator.virtual.control.master import MasterCheck
from simulator.virtual.control.passwords import PasswordWorkload
from simulator.virtual.control.removals import Removals
from simulator.virtual.redis.logins import Logins
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World
from util.exit_codes import MUST_NOT_RUN

_POLL_S: Final = 0.1
_REMOVED: Final = Exit(code=0, last_words="it was removed")
_QUARANTINED: Final = Exit(code=MUST_NOT_RUN, last_words="it is quarantined")

SETTLES_S: Final = 30.0
"""Maximum seconds from the last fault until all is in order. A preferred leader that has failed may wait longer."""

_PREFERRED_LEADS_S: Final = 90.0


class ControlledCluster(VirtualHosts):
    """Gives each process of `world` its `Control`, and keeps the run going until the cluster is in order."""

    def __init__(self, world: World, options: Redis, logins: Logins, seed: int) -> None:
        def rng(purpose: str) -> Random:
            return Random(f"{seed}/control/{purpose}")

        chance, config = rng("machines"), world.run.config
        priorities = chance.choice(((0,), (0, 0, 1), (0, 1, 2)))
        super().__init__(world, chance)
        self._files: Final = {NodeId(n): Files(priority=chance.choice(priorities)) for n in world.run.cluster.replicas}
        self._nodes: Final[dict[NodeId, ControlledNode]] = {}
        self._facts: Final = Facts(world, self._nodes)
        self._health: Final = HealthCheck(self._facts)
        self._master: Final = MasterCheck(self._facts)
        is_careless = options.removes_correct_node
        self._data: Final = DifferentData(self._facts, options.wrong_data, rng("data"), is_aimed=is_careless)
        if options.lone_verdict:
            self._data.plan_lone_verdict()
        self._removals: Final = Removals(self._facts, self._data, rng("removals"), is_careless=is_careless)
        self._archivers: Final = ArchiverWorkload(self._facts, rng("archivers"))
        self._passwords: PasswordWorkload | None = None
        if options.password_changes:
            self._passwords = PasswordWorkload(self._facts, self._files, logins, options.password_changes, rng("files"))
        self._faults_until: Final = config.start_wait + config.lifetime
        self._plan_full_disk(rng("space"))
        self._calm_since: float | None = None
        self._is_settled = False
        world.is_settling = lambda: not self._is_settled
        world.at(_POLL_S, self._poll, None)
        if chance.random() < 0.3:
            world.at(config.start_wait + chance.uniform(0, max(0, config.lifetime - 5)), self._damage_leader, None)

    def password_of(self, node: Node) -> bytes | None:
        """Return the content of a node's password file."""
        return self._files[node.name].password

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
            on_assessed=self._on_assessed,
        )
        node.interceptors.add("consensus", _showing(host, self._health.told_consensus))
        node.interceptors.add("gateway", _showing(host, self._master.told_gateway))
        node.interceptors.add("log_store", _showing(host, self._data.told_log_store))
        if self._passwords is not None:
            node.interceptors.add("gateway", _showing(host, self._passwords.told_gateway))
        results.bind(_Digests(host, self._data))
        return host.control

    def start(self, node: Node) -> None:
        """Begin the periodic work of a process whose actors are wired."""
        super().start(node)
        if self._passwords is not None:
            self._passwords.started(self._nodes[node.name])

    def _on_assessed(self, node: ControlledNode, assessed: Assessed) -> None:
        self._facts.update()
        self._health.check(node, assessed)

    def _plan_full_disk(self, rng: Random) -> None:
        """In some runs, leave one disk without free space for long enough that the verdicts must show it."""
        earliest, latest = self._world.run.config.start_wait, self._faults_until - 7
        if earliest < latest and rng.random() < 0.3:
            rng.choice(list(self._files.values())).without_space = rng.uniform(earliest, latest), self._faults_until - 1

    def _damage_leader(self, _: None) -> None:
        """Give the leader damaged files that it cannot repair for a few seconds."""
        for node in self._facts.serving:
            if self._world.monitor.replicas[node.name].is_leading:
                node.files.is_unrepairable = True
                self._world.disturbances.counts["repairs failed"] += 1
                self._world.at(self._world.now + 5, _repair, node.files)

    def _poll(self, _: None) -> None:
        world, facts = self._world, self._facts
        world.at(world.now + _POLL_S, self._poll, None)
        facts.update()
        for check in (self._health, self._master, self._data, self._removals, self._passwords):
            if check is not None:
                check.poll()
        self._health.check_damaged_leader()
        configuration = world.monitor.configuration
        assert configuration is not None
        for name, node in self._nodes.items():
            if node.files.markers.is_outvoted:
                world.machines.bar(name, _QUARANTINED)
            elif all(each.node != name for each in configuration.members):
                world.machines.bar(name, _REMOVED)
                if node.is_running:
                    node.stop(_REMOVED)
        if world.now > self._faults_until and not self._is_settled:
            self._await_order()

    def _has_lost_majority(self) -> bool:
        """Return True if too few nodes run for the committed configuration, or for one that a node counts by."""
        operator, running = self._world.operator, {each.name for each in self._facts.serving}
        assert operator is not None
        counted = ({each.node for each in operator.counted_by[name].members} for name in running)
        return any(2 * len(running & voters) <= len(voters) for voters in (set(self._facts.voters), *counted))

    def _await_order(self) -> None:
        """Check that the cluster gets in order, unless a fault lasts or the majority is lost for good."""
        world, facts, replicas = self._world, self._facts, self._world.run.cluster.replicas.values()
        is_starting = any(each.is_expected or each.state is State.STARTING for each in replicas)
        if is_starting or not facts.lasts(0.5, "calm"):
            self._is_settled = self._calm_since is None and world.now > self._faults_until + SETTLES_S
            return
        if self._has_lost_majority():
            world.end()
            return
        self._calm_since = self._calm_since or world.now
        checks = (self._data, self._passwords, self._master, self._archivers, self._health)
        lacks = [found for check in checks if check is not None and (found := check.missing()) is not None]
        self._is_settled = not lacks and facts.lasts(3.5, "calm")
        for rule, lack in lacks:
            waited_s = (world.now - self._calm_since) / world.settings.wait_scale
            if waited_s > (_PREFERRED_LEADS_S if rule == PREFERRED else SETTLES_S):
                facts.report(rule, f"{waited_s:.0f} s after the last fault, {lack}", "liveness")


class _Digests:
    """The address for the results of a node's store."""

    def __init__(self, host: ControlledNode, data: DifferentData) -> None:
        self._host: Final = host
        self._data: Final = data

    def tell(self, message: IntegrityMessage, /) -> None:
        """Pass the digest of the node's copy to its integrity actor."""
        if isinstance(message, DigestComputed):
            self._host.to.integrity.tell(self._data.digest_of(self._host, message))


def _repair(files: Files) -> None:
    files.is_unrepairable = False


def _showing(host: ControlledNode, look: Callable[[ControlledNode, object], None]) -> Callable[[Handler], Handler]:
    """Return an interceptor that shows each message to a check, before the actor handles it."""

    def wrap(handle: Handler) -> Handler:
        def take(message: object) -> object:
            look(host, message)
            return handle(message)

        return take

    return wrap
