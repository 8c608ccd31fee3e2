"""The true state of the nodes and their links, and for how long each part of it has lasted."""

from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import permutations
from typing import Final, Literal, TypeAlias

from messages.ids import NodeId
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.control.machine import ControlledNode
from simulator.virtual.world.result import Checker
from simulator.virtual.world.world import World

Kind: TypeAlias = Literal[
    "up",
    "down",
    "full",
    "hung",
    "isolated",
    "outage",
    "damaged",
    "alone",
    "central",
    "cut",
    "apart",
    "joined",
    "calm",
    "unhealed",
]
"""The facts about a node, about a pair of nodes, and about the cluster.

- `up`, `down`: the node runs; or it is dead or paused.
- `full`, `hung`: its disk is full and has refused a write; its disk hangs.
- `isolated`: it runs, but has no route to any node that has routes to a majority, and has met no leader.
- `outage`: it runs, and no node has routes to a majority.
- `damaged`: its files await a repair.
- `alone`, `central`: it has no routes to a majority; it has direct links to one.
- `cut`, `apart`, `joined`: the link between the two has a fault; the first cannot send to the second, even through a
  relay; both run, and their link works.
- `calm`: nothing is wrong with any member that has not ended for good.
- `unhealed`: no cut link heals, which would deliver the messages that were queued for it.
"""

_UNFIT: Final[tuple[Kind, ...]] = ("full", "hung", "isolated", "outage")

Fact: TypeAlias = tuple[str, ...]


class Facts:
    """Observes a run. Call `update` often, and before each question."""

    def __init__(self, world: World, nodes: Mapping[NodeId, ControlledNode]) -> None:
        self.world: Final = world
        self.nodes: Final = nodes
        self._names: Final = tuple(NodeId(name) for name in world.run.cluster.replicas)
        self._since: dict[Fact, float] = {}
        self._state: object = None
        self._cut: set[tuple[NodeId, NodeId]] = set()

    @property
    def voters(self) -> tuple[NodeId, ...]:
        """The voters of the committed configuration."""
        configuration = self.world.monitor.configuration
        assert configuration is not None
        return tuple(each.node for each in configuration.members if each.standing == "voter")

    @property
    def serving(self) -> list[ControlledNode]:
        """The voters that run, and are not shutting down."""
        nodes = (self.nodes[name] for name in self.voters if name in self.nodes)
        return [each for each in nodes if each.is_running and each.stopping_since is None]

    def lasts(self, seconds: float, kind: Kind, *nodes: str) -> bool:
        """Return True if a fact has held for this long, scaled as the nodes' waits are, on machines that keep up."""
        world = self.world
        since = max(self._since.get((kind, *nodes), world.now + 1), world.disturbances.until)
        return world.now - since >= seconds * world.settings.wait_scale

    def is_unfit(self, seconds: float, name: str) -> bool:
        """Return True if a running node has been unable to store writes for this long, for one cause."""
        return any(self.lasts(seconds, kind, name) for kind in _UNFIT)

    def lacks_space(self, seconds: float, name: str) -> bool:
        """Return True if a node's disk has had no free space for this long, so that any write may be refused."""
        world, node = self.world, self.nodes.get(NodeId(name))
        if node is None:
            return False
        filled_at, freed_at = node.files.without_space
        return max(filled_at, world.disturbances.until) + seconds * world.settings.wait_scale <= world.now < freed_at

    def is_alone(self, seconds: float, name: str) -> bool:
        """Return True if a node has run for this long, and the voters that could reach it meanwhile are no majority.

        They need not reach it at the same time, because a node notices the loss of a peer only after a timeout.
        """
        if not (self.lasts(seconds, "up", name) and self.lasts(seconds, "alone", name)):
            return False
        return 2 * sum(not self.lasts(seconds, "apart", other, name) for other in self.voters) <= len(self.voters)

    def knows_members(self, node: ControlledNode) -> bool:
        """Return True if the node counts by the committed members, and by no earlier or later ones."""
        assert self.world.operator is not None
        return self.world.operator.counted_by.get(node.name) == self.world.monitor.configuration

    def report(self, rule: str, sentence: str, checker: Checker = "answers") -> None:
        """Record a finding."""
        self.world.monitor.report(rule, sentence, checker)

    def update(self) -> None:
        """Note which facts hold now."""
        run, voters = self.world.run, self.voters
        up = {name: each for name, each in self.nodes.items() if each.is_running}
        for name, each in self.nodes.items():
            if name not in up and each.node.resumed_at > self._since.get(("down", name), self.world.now):
                # It ran between two updates, and may have sent messages.
                self._since.update({fact: self.world.now for fact in self._since if name in fact})
        bad = [("full", name) for name, each in up.items() if each.is_disk_full]
        bad += [("hung", name) for name, each in up.items() if each.disk.hangs]
        damaged = [("damaged", name) for name, each in up.items() if each.files.is_unrepairable]
        pairs = permutations(self._names, 2) if run.network.partition.active else ()
        cut = {(one, other) for one, other in pairs if run.network.partition.cuts(RunId(one), RunId(other))}
        is_calm = (
            not (cut or damaged or self.world.machines.have_bad_disks)
            and run.network.is_reliable
            and all(name in up and up[name].stopping_since is None for name in self.world.machines.living)
        )
        state = [(name, each.started_at) for name, each in up.items()], bad, damaged, cut, voters, is_calm
        if state != self._state:
            facts = (*self._facts(up, cut, voters), *bad, *damaged, ("unhealed",), *([("calm",)] if is_calm else ()))
            self._since.pop(("calm",), None)
            if self._cut - cut:
                del self._since["unhealed",]
            for one, other in self._cut - cut:
                if one in up and self.world.monitor.replicas[one].is_leading:  # it may have just lost its majority
                    self._since.pop(("isolated", other), None)
            self._cut = cut
            self._state, self._since = state, {fact: self._since.get(fact, self.world.now) for fact in facts}

    def _facts(  # noqa: C901  # a condition for each kind
        self,
        up: Collection[NodeId],
        cut: Collection[tuple[NodeId, NodeId]],
        voters: Collection[NodeId],
    ) -> Iterator[Fact]:
        def sends(one: NodeId, other: NodeId) -> bool:
            return one in up and other in up and (one, other) not in cut

        def routes(one: NodeId, other: NodeId) -> bool:
            return any(sends(one, via) and sends(via, other) for via in up)

        def with_majority(works: Callable[[NodeId, NodeId], bool]) -> set[NodeId]:
            return {a for a in up if 2 * sum(works(a, b) and works(b, a) for b in voters) > len(voters)}

        able, central = with_majority(routes), with_majority(sends)
        for name in self._names:
            yield "up" if name in up else "down", name
            if name in up and not any(routes(name, other) and routes(other, name) for other in able):
                yield "isolated" if able else "outage", name
            if name in central:
                yield "central", name
            elif 2 * sum(routes(other, name) for other in voters) <= len(voters):
                yield "alone", name
        for one, other in permutations(self._names, 2):
            if not routes(one, other):
                yield "apart", one, other
            if (one, other) in cut or (other, one) in cut:
                yield "cut", one, other
            elif sends(one, other):
                yield "joined", one, other
