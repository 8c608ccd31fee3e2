"""Two-way reachability between replicas, which determines the liveness required under a permanent partition."""

from collections.abc import Callable, Mapping
from itertools import combinations, islice
from typing import Final

from simulator.network.cluster import State
from simulator.run.run import Run
from simulator.scenarios.ids import NodeId

_GROUPS_MAX: Final = 10_000
"""Maximum number of groups tried; enough for all majorities of 15 replicas, but not for larger clusters."""


def reachable_peers(run: Run) -> Mapping[NodeId, frozenset[NodeId]]:
    """Map each running replica to those, itself included, with which it can exchange messages directly."""
    up = [name for name, replica in run.cluster.replicas.items() if replica.state is State.UP]
    partition = run.network.partition
    if not partition.active:
        return dict.fromkeys(up, frozenset(up))
    return {
        name: frozenset(
            other for other in up if other == name or not (partition.cuts(name, other) or partition.cuts(other, name))
        )
        for name in up
    }


def restrict_to(
    reached: Mapping[NodeId, frozenset[NodeId]], wanted: Callable[[NodeId], bool]
) -> Mapping[NodeId, frozenset[NodeId]]:
    """Restrict a reachability map to the replicas for which `wanted` is true."""
    names = frozenset(name for name in reached if wanted(name))
    return {name: others & names for name, others in reached.items() if name in names}


def has_connected_majority(reached: Mapping[NodeId, frozenset[NodeId]], majority: int) -> bool:
    """Return True if `majority` replicas can all reach one another; one of them can then lead, whatever others do.

    Replicas with too few links are excluded; among the rest, up to `_GROUPS_MAX` groups are tried.
    """
    able = [name for name in sorted(reached) if len(reached[name]) >= majority]
    if all(reached[name].issuperset(able) for name in able):
        return len(able) >= majority
    groups = islice(combinations(able, majority), _GROUPS_MAX)
    return any(all(reached[name].issuperset(group) for name in group) for group in groups)
