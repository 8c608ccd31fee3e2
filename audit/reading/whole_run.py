"""The whole run in one order: what replicas wrote, and what the network knows."""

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
"""Records behind their logical clock, their trail, and their place in that."""


def whole_run(trails: Trails) -> Iterator[Located]:
    """All records, in which no effect stands before its cause.

    What the network tells of a replica stands among what that wrote, by time; what concerns all, behind what the
    network had heard by then.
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
        # Of the network itself, and of replicas without a trail.
        streams.append(_ranked(len(streams) if node == NETWORK else -1, ((each.record.clock, each) for each in rest)))
    return (located for _, _, _, located in heapq.merge(*streams, key=lambda each: each[:3]))


def _since(trail: NodeTrail, told: deque[Located]) -> deque[Located]:
    """What is told of one process of a replica, taken from what is told of it and of those before it."""
    begins = trail.records[0].record.at if trail.incarnation > 1 else float("-inf")
    found = deque[Located]()
    while told and told[-1].record.at >= begins:
        found.appendleft(told.pop())
    return found


def _ranked(turn: int, clocked: Iterable[tuple[int, Located]]) -> _Ranked:
    for place, (clock, located) in enumerate(clocked):
        yield clock, turn, place, located


def _among(trail: NodeTrail, told: deque[Located]) -> Iterator[tuple[int, Located]]:
    """A replica's own records, and between them what else is known of it."""
    clock = 0
    for clock, located in with_clocks(trail):  # the last one counts
        while told and told[0].record.at < located.record.at:
            yield clock, told.popleft()
        yield clock, located
    yield from ((clock, located) for located in told)
