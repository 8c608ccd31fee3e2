"""The replicas of a run that left no trails of their own, as its network saw them."""

from __future__ import annotations

from collections.abc import Sequence

from audit.reading.network.carried import NETWORK
from audit.reading.network.replica_records import ReplicaRecords
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located
from audit.reading.trails import NodeTrail


def replicas_of(network: NetworkTrail, *, keeps: bool) -> tuple[NodeTrail, ...]:
    """A trail for each replica that anything is known of; the records stay in memory if `keeps`."""
    found: dict[str, list[Located] | ReplicaRecords] = {}
    kept = list[Located]()
    for located in network.records():
        node = located.record.node
        if keeps:
            kept.append(located)
        if node != NETWORK:
            if node not in found:
                found[node] = [] if keeps else ReplicaRecords(network, node)
            found[node].append(located)
    if keeps:
        network.kept = kept
    return tuple(_trail(node, records) for node, records in sorted(found.items()))


def _trail(node: str, records: Sequence[Located]) -> NodeTrail:
    """Nothing in it says how the replica can be run again."""
    return NodeTrail(
        node=node,
        incarnation=1,
        opened=None,
        records=records,
        damaged=frozenset(),
        shed=0,
        is_complete_from_start=False,
        has_gaps=False,
        cut_off=False,
    )
