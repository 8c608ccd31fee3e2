"""Merging of the replicas' records and the network's records into one causal order."""

import heapq
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator

from audit.reading.merge import in_order, with_clocks
from audit.reading.network.carried import NETWORK
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located
from audit.reading.times import times_of
from audit.reading.trails import NodeTrail, Trails

_Ranked = Iterator[tuple[int, int, int, Located]]
"""Records, each prefixed with its sort key: logical clock, trail number and position in that trail."""


def whole_run(trails: Trails) -> Iterator[Located]:
    """Iterate over the records of the replicas and the network, with every cause before its effects.

    A network record about one replica is placed among that replica's records by time. A record about the whole run is
    placed after the messages that the network had seen by then.
    """
    if trails.network is None:
        return in_order(trails)
    if trails.network.is_alone:
        return trails.network.records()
    return _merged(trails, trails.network)


def _merged(trails: Trails, network: NetworkTrail) -> Iterator[Located]:
    told = defaultdict[str, deque[Located]](deque)
    for located in network.records(times_of(trails).of_network):
        told[located.record.node].append(located)
    streams = list[_Ranked]()
    for turn, trail in enumerate(sorted(trails.nodes, key=lambda trail: (trail.node, -trail.incarnation))):
        streams.append(_ranked(turn, _among(trail, _since(trail, told[trail.node]))))
    for node, rest in told.items():
        # Records of the network itself, and of replicas without a trail.
        streams.append(_ranked(len(streams) if node == NETWORK else -1, ((each.record.clock, each) for each in rest)))
    return (located for _, _, _, located in heapq.merge(*streams, key=lambda each: each[:3]))


def _since(trail: NodeTrail, told: deque[Located]) -> deque[Located]:
    """Remove and return those of the simulator's records `told` that are not older than the process that wrote `trail`.

    Older ones stay in `told`, for the replica's earlier processes. The first process takes all that remain.
    """
    begins = trail.records[0].record.at if trail.incarnation > 1 else float("-inf")
    found = deque[Located]()
    while told and told[-1].record.at >= begins:
        found.appendleft(told.pop())
    return found


def _ranked(turn: int, clocked: Iterable[tuple[int, Located]]) -> _Ranked:
    for place, (clock, located) in enumerate(clocked):
        yield clock, turn, place, located


def _among(trail: NodeTrail, told: deque[Located]) -> Iterator[tuple[int, Located]]:
    """Interleave a replica's records with the network's records about it, by time, and yield their logical clocks."""
    clock = 0
    for clock, located in with_clocks(trail):  # the last clock is used after the loop
        while told and told[0].record.at < located.record.at:
            yield clock, told.popleft()
        yield clock, located
    yield from ((clock, located) for located in told)
