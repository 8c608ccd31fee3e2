"""All nodes name the same master, replace it quickly when it fails, and keep it otherwise.

The real policies and routers exchange their reports in virtual time.
"""

from itertools import combinations
from random import Random

import pytest

from messages.ids import Instant, NodeId
from messages.kvstore.topology import NodeAddress
from server.failover import FailoverPolicy
from server.failover_master import PAUSE_S, Observation
from server.peers.relay import Nomination, RelayRouter
from tests.sizes import sized

STEPS_PER_INTERVAL = 5
STEP_S = 0.02


def name(number: int) -> NodeId:
    return NodeId(f"{number:04X}")


def address(number: int, *, is_up: bool = True) -> NodeAddress:
    return NodeAddress(node=name(number), host=f"db{number}", port=7001, is_up=is_up)


class Node:
    def __init__(self, cluster: Cluster, number: int) -> None:
        self.number, self.policy = number, FailoverPolicy()
        self.router = RelayRouter(name(number), [name(each) for each in cluster.members if each != number])
        self.phase = cluster.random.randrange(STEPS_PER_INTERVAL)
        self.master: int | None = None
        self.is_frozen = self.may_pause = False


class Cluster:
    """Nodes that report and observe ten times a second, each at its own phase."""

    def __init__(self, seed: int, size: int = 3, *, learners=()) -> None:
        self.random, self.step = Random(seed), 0
        self.members, self.learners = list(range(1, size + 1)), learners
        self.cut: set[frozenset[int]] = set()
        self.nodes = {number: Node(self, number) for number in self.members}
        self.run(2.0)

    def run(self, seconds: float) -> set[int]:
        """Advance the time, and return every master that was named meanwhile."""
        named = set()
        for _ in range(round(seconds / STEP_S)):
            self.step += 1
            for node in (each for each in self.nodes.values() if not each.is_frozen):
                if self.step % STEPS_PER_INTERVAL == node.phase:
                    self._report(node)
                    self._observe(node)
                    named.add(node.master)
        return named - {None}

    def _report(self, node: Node) -> None:
        now = Instant(self.step * STEP_S)
        report = node.router.update(now, may_pause=node.may_pause)
        for other in self.nodes.values():
            if not other.is_frozen and frozenset((node.number, other.number)) not in self.cut:
                other.router.receive(report, now)

    def _observe(self, node: Node) -> None:
        others = [each for each in self.members if each != node.number]
        voters = [name(each) for each in self.members if each not in self.learners]
        silent = node.router.unreachable
        seen = Observation(
            cluster="c",
            me=address(node.number),
            others=tuple(address(each, is_up=name(each) not in silent) for each in others),
            voters=voters,
            missing="" if len(set(voters) - silent) > len(voters) / 2 else "no quorum",
            reports=node.router.heard,
            disconnected=[name(each) for each in others if each not in self.nodes],
        )
        if (message := node.policy.observe(seen, Instant(self.step * STEP_S))) is not None:
            master = message.topology.master
            assert master is None or master.is_up
            node.master = master and int(master.node, 16)
        selection = node.policy.selection
        node.router.nomination, node.router.is_candidate = selection.nomination, selection.is_candidate

    def master(self, *, without=()) -> int:
        """The master that all nodes name, apart from those `without`."""
        (named,) = {node.master for number, node in self.nodes.items() if number not in without}
        assert named is not None
        return named

    def start(self, number: int) -> None:
        self.nodes[number] = Node(self, number)

    def isolate(self, number: int) -> None:
        self.cut |= {frozenset((number, other)) for other in self.members}

    def fail(self, fault: str, number: int) -> None:
        if fault == "frozen":
            self.nodes[number].is_frozen = True
        elif fault == "cut off":
            self.isolate(number)
        elif fault == "stopping":
            self.nodes[number].policy.is_stopping = True
        else:
            del self.nodes[number]

    def repair(self, fault: str, number: int) -> None:
        self.cut = set()
        if fault in {"killed", "stopping"}:
            self.start(number)
        self.nodes[number].is_frozen = False


SEEDS = range(sized(25))
FAULTS = {"killed": 0.8, "frozen": 1.4, "cut off": 1.4, "stopping": 0.4}
"""The seconds within which all other nodes name the successor."""


@pytest.mark.parametrize("size", [3, 5])
@pytest.mark.parametrize("fault", FAULTS)
def test_failed_sentinel_master_is_replaced_once_and_does_not_return_as_master(fault: str, size: int) -> None:
    for seed in SEEDS:
        cluster = Cluster(seed, size)
        first = cluster.master()
        cluster.fail(fault, first)
        named = cluster.run(FAULTS[fault])
        second = cluster.master(without=[first])
        assert (second != first, named - {first}) == (True, {second})
        cluster.run(2.0)
        cluster.repair(fault, first)
        cluster.run(0.4)
        assert (cluster.run(3.0), cluster.master()) == ({second}, second)


@pytest.mark.parametrize("fault", FAULTS)
def test_failure_and_return_of_another_node_do_not_change_the_sentinel_master(fault: str) -> None:
    for seed in SEEDS:
        cluster = Cluster(seed)
        cluster.fail("stopping", 1)  # so that the node with the lowest id is not the master
        cluster.run(1.0)
        cluster.start(1)
        cluster.run(1.0)
        master = cluster.master()
        cluster.fail(fault, 1)
        named = cluster.run(3.0)
        cluster.repair(fault, 1)
        assert (named | cluster.run(3.0), cluster.master()) == ({master}, master)


@pytest.mark.parametrize(("may_pause", "seconds"), [(False, 0.6), (True, PAUSE_S)])
def test_pause_of_the_sentinel_master_does_not_replace_it(may_pause: bool, seconds: float) -> None:
    for seed in SEEDS:
        cluster = Cluster(seed)
        master = cluster.nodes[cluster.master()]
        master.may_pause = may_pause
        cluster.run(0.5)
        master.is_frozen = True
        named = cluster.run(seconds)
        master.is_frozen = False
        assert named | cluster.run(3.0) == {master.number}


def test_sentinel_master_that_sends_but_reads_nothing_is_kept_only_for_an_announced_pause() -> None:
    cluster = Cluster(1)
    master = cluster.nodes[cluster.master()]
    master.may_pause = True
    master.router.receive = lambda *_: None
    assert cluster.run(PAUSE_S) == {master.number}
    cluster.run(1.0)
    assert cluster.master(without=[master.number]) != master.number


def test_removed_sentinel_master_is_replaced_before_it_stops() -> None:
    cluster = Cluster(1)
    removed = cluster.master()
    cluster.members.remove(removed)
    for number in cluster.members:
        cluster.nodes[number].router.replace(name(each) for each in cluster.members if each != number)
    cluster.nodes[removed].is_frozen = True
    assert len(cluster.run(2.0) - {removed}) == 1
    assert cluster.master(without=[removed]) != removed


@pytest.mark.parametrize("size", [3, 5, 7])
@pytest.mark.sweep
def test_any_partial_partition_ends_with_one_stable_sentinel_master(size: int) -> None:
    for seed in range(sized(50)):
        cluster = Cluster(seed, size)
        cluster.cut = {frozenset(pair) for pair in combinations(cluster.members, 2) if cluster.random.random() < 0.5}
        cluster.run(4.0)
        assert len(cluster.run(3.0)) <= 1, seed
        cluster.cut = set()
        cluster.run(2.0)
        assert cluster.run(1.0) == {cluster.master()}


def test_learner_is_not_chosen_as_sentinel_master() -> None:
    assert Cluster(1, 4, learners=(1,)).master() == 2


def test_only_a_changed_reachability_report_triggers_an_early_update() -> None:
    sender, receiver = RelayRouter(name(2), [name(1)]), RelayRouter(name(1), [name(2)])
    news = []
    for nomination in (None, None, Nomination(epoch=1, node=name(2)), Nomination(epoch=1, node=name(2))):
        sender.nomination = nomination
        news.append(receiver.is_new(receiver.receive(sender.update(Instant(0)), Instant(0))))
        receiver.update(Instant(0))
    assert news == [True, False, True, False]
