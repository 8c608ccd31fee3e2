"""Merging of the replicas' records and the network's records into one causal order."""

import heapq
from collections import defaultdict, deque
from collections.abc import Container, Iterable, Iterator
from typing import Final

from audit.reading.merge import in_order, with_clocks
from audit.reading.network.carried import NETWORK
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Event, Located, Opened, Record
from audit.reading.times import times_of
from audit.reading.trails import NodeTrail, Trails

_Ranked = Iterator[tuple[tuple[float, int, int, int, int], Located]]
"""Records, each prefixed with its sort key: time, phase, logical clock, trail number and position in that trail."""

_BEFORE_NOTES: Final = 0
_NOTES: Final = 1
_AFTER_NOTES: Final = 2
"""The phases of one instant of virtual time: the nodes act, the simulator injects its faults, and these take effect."""


def whole_run(trails: Trails) -> Iterator[Located]:
    """Iterate over the records of the replicas and the network, with every cause before its effects.

    A fault travels in no message, so logical clocks cannot place it. But the simulator and its replicas share a clock,
    so their records are ordered by time. If their dates differ, a record about the whole run is placed after the
    messages that the network had seen by then.
    """
    if trails.network is None:
        return in_order(trails)
    if trails.network.is_alone:
        return trails.network.records()
    return _merged(trails, trails.network)


def _merged(trails: Trails, network: NetworkTrail) -> Iterator[Located]:
    told = defaultdict[str, deque[Located]](deque)
    times = times_of(trails)
    for located in network.records(times.of_network):
        told[located.record.node].append(located)
    notes = (each.record for each in told[NETWORK])
    noted = {(each.at, str(each.fields.get("text"))) for each in notes if isinstance(each, Event)}
    streams = list[_Ranked]()
    for turn, trail in enumerate(sorted(trails.nodes, key=lambda trail: (trail.node, -trail.incarnation))):
        clocked = _among(trail, _since(trail, told[trail.node]))
        streams.append(_ranked(turn, clocked, noted, by_time=times.is_one_clock))
    for node, rest in told.items():
        # Records of the network itself, and of replicas without a trail.
        clocked = ((each.record.clock, each) for each in rest)
        streams.append(_ranked(len(streams) if node == NETWORK else -1, clocked, noted, by_time=times.is_one_clock))
    return (located for _, located in heapq.merge(*streams, key=lambda each: each[0]))


def _since(trail: NodeTrail, told: deque[Located]) -> deque[Located]:
    """Remove and return those of the simulator's records `told` that are not older than the process that wrote `trail`.

    Older ones stay in `told`, for the replica's earlier processes. The first process takes all that remain.
    """
    begins = trail.records[0].record.at if trail.incarnation > 1 else float("-inf")
    found = deque[Located]()
    while told and told[-1].record.at >= begins:
        found.appendleft(told.pop())
    return found


def _ranked(
    turn: int, clocked: Iterable[tuple[int, Located]], noted: Container[tuple[float, str]], *, by_time: bool
) -> _Ranked:
    """Prefix records with their sort keys. Threads can write times out of order, so the latest one so far counts."""
    moment = (float("-inf"), _BEFORE_NOTES)
    for place, (clock, located) in enumerate(clocked):
        if by_time:
            moment = max(moment, (located.record.at, _phase(located.record, noted)))
        yield (*moment, clock, turn, place), located


def _phase(record: Record, noted: Container[tuple[float, str]]) -> int:
    """Return the phase of a record in its instant. `noted` has the time and the text of the simulator's notes."""
    if record.node == NETWORK:
        return _NOTES
    is_end = isinstance(record, Event) and record.event in {"node.stopped", "process.ended"}
    is_effect = is_end or isinstance(record, Opened) or (record.at, f"resumed {record.node}") in noted
    return _AFTER_NOTES if is_effect else _BEFORE_NOTES


def _among(trail: NodeTrail, told: deque[Located]) -> Iterator[tuple[int, Located]]:
    """Interleave a replica's records with the network's records about it, by time, and yield their logical clocks."""
    clock = 0
    for clock, located in with_clocks(trail):  # the last clock is used after the loop
        while told and told[0].record.at < located.record.at:
            yield clock, told.popleft()
        yield clock, located
    yield from ((clock, located) for located in told)
