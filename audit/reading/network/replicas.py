"""Per-replica trails built from the network's trail, for replicas that wrote none themselves."""

from __future__ import annotations

from collections.abc import Sequence

from audit.reading.network.carried import NETWORK
from audit.reading.network.replica_records import ReplicaRecords
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located
from audit.reading.trails import NodeTrail


def replicas_of(network: NetworkTrail, *, keeps: bool) -> tuple[NodeTrail, ...]:
    """Return a trail for each replica that appears in the network's trail. With `keeps`, records stay in memory."""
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
    """Wrap records derived from the network as a trail. It has no `opened` record, so it cannot be replayed."""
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
