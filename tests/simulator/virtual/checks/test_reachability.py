"""Two-way reachability, and whether a connected majority exists, on given partitions."""

from collections.abc import Callable
from typing import Final

import pytest

from simulator.network.cluster import State
from simulator.network.partition import Partition
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId, replica_ids
from simulator.virtual.checks.reachability import has_connected_majority, reachable_peers

NAMES: Final = replica_ids(5)
A, B, C, D, E = NAMES
ALL: Final = frozenset(NAMES)


def cluster(cut: Callable[[Partition], None] | None = None) -> Run:
    """Five running replicas with this partition."""
    run = Run(Config(lifetime=1, replicas=5, requests=1), seed=1)
    for replica in run.cluster.replicas.values():
        replica.state = State.UP
    if cut is not None:
        cut(run.network.partition)
    return run


def links(*cut: tuple[NodeId, NodeId]) -> Callable[[Partition], None]:
    """These links carry nothing, from sender to receiver."""

    def cut_all(partition: Partition) -> None:
        for src, dst in cut:
            partition.cut(src, dst)

    return cut_all


def all_but(*names: NodeId) -> frozenset[NodeId]:
    return ALL - set(names)


# --- who reaches whom --------------------------------------------------------------------------------------------


def test_without_a_partition_all_simulated_replicas_reach_each_other() -> None:
    assert reachable_peers(cluster()) == dict.fromkeys(NAMES, ALL)


def test_in_a_simulated_partition_each_replica_reaches_its_own_side() -> None:
    reached = reachable_peers(cluster(lambda partition: partition.split({A, B, C})))
    assert reached == {**dict.fromkeys((A, B, C), frozenset({A, B, C})), **dict.fromkeys((D, E), frozenset({D, E}))}


@pytest.mark.parametrize("way", [Partition.silence, Partition.deafen])
def test_simulated_replica_that_can_only_send_or_only_receive_counts_as_reaching_only_itself(
    way: Callable[[Partition, NodeId], None],
) -> None:
    reached = reachable_peers(cluster(lambda partition: way(partition, B)))
    assert reached == {**dict.fromkeys(NAMES, all_but(B)), B: frozenset({B})}


def test_in_a_simulated_star_partition_all_reach_the_hub_and_the_hub_reaches_all() -> None:
    reached = reachable_peers(cluster(lambda partition: partition.star(C)))
    assert reached == {**{name: frozenset({name, C}) for name in NAMES}, C: ALL}


def test_simulator_counts_a_link_cut_one_way_as_unreachable_both_ways() -> None:
    reached = reachable_peers(cluster(links((A, B))))
    assert reached == {**dict.fromkeys(NAMES, ALL), A: all_but(B), B: all_but(A)}


@pytest.mark.parametrize("state", [State.PAUSED, State.KILLED, State.DIED, State.STARTING])
def test_simulator_counts_a_stopped_replica_as_unreachable_in_both_directions(state: State) -> None:
    for run in (cluster(), cluster(links((A, B)))):
        run.cluster.replicas[E].state = state
        reached = reachable_peers(run)
        assert reached.keys() == all_but(E)
        assert reached[C] == all_but(E)


# --- whether there is a core -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("cut", "expected"),
    [
        (links(), True),
        (lambda partition: partition.split({A, B, C}), True),
        (lambda partition: partition.split({A, B}), True),
        (lambda partition: partition.silence(A), True),
        (lambda partition: partition.star(A), False),
        (links((A, B)), True),
        (links((A, B), (C, D)), True),
        (links((A, B), (B, C), (C, D), (D, E)), True),
        (links((A, B), (B, C), (C, D), (D, E), (E, A)), False),
        (links((A, B), (C, D), (D, E), (E, C)), False),
    ],
)
def test_simulator_finds_a_connected_majority_if_a_majority_is_mutually_reachable(
    cut: Callable[[Partition], None], *, expected: bool
) -> None:
    run = cluster(cut)
    assert has_connected_majority(reachable_peers(run), run.cluster.majority) is expected


def test_simulator_finds_no_connected_majority_in_a_partition_without_a_running_majority() -> None:
    run = cluster(lambda partition: partition.split({A, B, C}))
    run.cluster.replicas[A].state = State.KILLED
    assert not has_connected_majority(reachable_peers(run), run.cluster.majority)


@pytest.mark.parametrize(("down", "expected"), [(0, True), (2, True), (3, False), (5, False)])
def test_simulator_finds_a_connected_majority_while_a_majority_of_replicas_runs(down: int, *, expected: bool) -> None:
    run = cluster()
    for name in NAMES[:down]:
        run.cluster.replicas[name].state = State.PAUSED
    assert has_connected_majority(reachable_peers(run), run.cluster.majority) is expected
