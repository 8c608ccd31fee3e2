"""Search for the datagrams that only a replica or only the network recorded, and for harmless explanations."""

import math
from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import Final, TypeAlias

import msgspec

from audit.reading.merge import in_order
from audit.reading.network.events import events_of
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Did, Event, Located, Took
from audit.reading.times import Times
from audit.reading.trails import Trails
from audit.rules.delivery.fingerprints import Datagram, is_intact, payloads_in, recorded_by_network, recorded_by_replica
from trail.network.events import FILE, RunJudged

SHUTDOWN_MARGIN_S: Final = 1.0
"""Seconds before the end of a process or of the run in which a sent datagram may never be read."""

FLIGHT_S: Final = 0.001
"""Maximum seconds for a datagram to reach its socket. Within this time, a later datagram may overtake it."""

DAMAGED: Final = "damaged"
"""Reason given for a received datagram that matches no send because its checksum is wrong."""

_AT_ITS_END: Final = "its process ended, or was stalled until its end"
_EMPTY: Final = "an empty datagram only wakes the reader"
_BUFFER_FULL: Final = "perhaps still in flight at the end, or its receive buffer was full"

Side: TypeAlias = tuple[str, bool]
"""A replica's name, and True for the datagrams that it sent or False for those that it received."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sighting:
    """A record of a datagram in either a replica's trail or the simulator's, at `at_s` seconds.

    `reason`, if set, explains why the other trail lacks the datagram.
    """

    at_s: float
    place: str
    reason: str = ""


class _Socket:
    """The times when datagrams were delivered to a replica's socket and read from it, which give its queue length."""

    def __init__(self) -> None:
        self.given_s: Final = array("d")
        self.taken_s: Final = array("d")
        self.lost = 0

    def why_unread(self, at_s: float, end_s: float) -> str:
        """Explain why a datagram delivered at `at_s` was never read by a process that ended at `end_s`; empty if
        unexplained.

        A full receive buffer is accepted as the explanation only if other datagrams were waiting in it.
        """
        taken = bisect_right(self.taken_s, at_s)
        if taken == len(self.taken_s) or self.taken_s[taken] > end_s:
            return _AT_ITS_END
        given = bisect_right(self.given_s, at_s + FLIGHT_S) - 1
        if given - self.lost > taken:
            return _BUFFER_FULL
        return _AT_ITS_END if at_s > end_s - SHUTDOWN_MARGIN_S else ""  # overtaken, and still in flight at the end


class Discrepancies:
    """A second pass over both sides' trails that locates the datagrams whose count in `balance` is not zero.

    Discrepancies with a harmless cause at the sender are omitted. Datagrams that were delivered but never read are
    included, with the reason if there is one.
    """

    def __init__(self, trails: Trails, network: NetworkTrail, times: Times, balance: Counter[int]) -> None:
        self.missing_from_network: Final[defaultdict[Side, list[Sighting]]] = defaultdict(list)
        self.missing_from_replica: Final[defaultdict[Side, list[Sighting]]] = defaultdict(list)
        self._unread: Final[list[tuple[float, str, Datagram]]] = []
        self._sightings: Final[defaultdict[Datagram, list[Sighting]]] = defaultdict(list)
        self._times: Final = times
        self._balance: Final = balance
        self._sockets: Final[defaultdict[str, _Socket]] = defaultdict(_Socket)
        self._unsent: Final[Counter[str]] = Counter()
        self._held: Final[defaultdict[tuple[str, str], list[tuple[Datagram, Sighting]]]] = defaultdict(list)
        """The unmatched sends of each actor's latest delivery, by process and actor.

        They count once the actor takes its next message. In virtual time, a send leaves only when its handler ends, and
        the process may end before that.
        """
        self._process_of: Final = {file: trail.name for trail in trails.nodes for file in trail.files}
        self._ends: Final[defaultdict[str, list[tuple[float, float]]]] = defaultdict(list)
        """The times of the first and last record of each process, by replica."""
        for trail in trails.nodes:
            first, last = (times.since_start(trail.records[place].record) for place in (0, -1))
            self._ends[trail.node].append((first, last))
        over_at = network.last_at if network.over_at is None else network.over_at
        self._over_s: Final = math.inf if over_at is None else times.when_seen(over_at)
        for located in in_order(trails):
            self._add_replica_record(located)
        self._read_network(trails)
        for at_s, place, datagram in sorted(self._unread):
            self._explain(at_s, place, datagram)
        for datagram, sightings in self._sightings.items():
            self._sort(datagram, sightings)
        for node, count in self._unsent.items():
            # The OS refused to send these; the replica's trail records both the send and the failure.
            del self.missing_from_network[node, True][:count]

    def _explain(self, at_s: float, place: str, datagram: Datagram) -> None:
        """Determine why a delivered datagram was not read. This needs all deliveries around that time to be known."""
        socket, sightings = self._sockets[datagram.node], self._sightings[datagram]
        reason = _EMPTY if datagram.is_empty else socket.why_unread(at_s, self._end_of(datagram.node, at_s))
        sightings.append(Sighting(at_s=at_s, place=place, reason=reason))
        socket.lost += len(sightings) <= abs(self._balance[hash(datagram)])

    def _sort(self, datagram: Datagram, sightings: list[Sighting]) -> None:
        """Add the unmatched records of `datagram` to `missing_from_network` or `missing_from_replica`.

        Copies of a datagram are indistinguishable, so if one trail has N more than the other, any N may be picked.
        Those with an explanation are preferred.
        """
        surplus = self._balance[hash(datagram)]
        untold = self.missing_from_network if surplus > 0 else self.missing_from_replica
        found = sorted(sightings, key=lambda each: not each.reason)[: abs(surplus)]
        untold[datagram.node, datagram.is_sent] += found

    def _end_of(self, node: str, at_s: float) -> float:
        """Return the time of the last record of the process of `node` that was running at `at_s`."""
        return max((last for first, last in self._ends[node] if first <= at_s), default=-math.inf)

    # --- the replicas' trails --------------------------------------------------------------------------------------

    def _add_replica_record(self, located: Located) -> None:
        record = located.record
        node, at_s = record.node, self._times.since_start(record)
        if isinstance(record, Event):
            self._unsent[node] += record.event == "datagram.unsent"
            return
        held = self._held_in_delivery(located)
        try:
            told = list(recorded_by_replica(located))
        except msgspec.MsgspecError, ValueError:
            return
        if isinstance(record, Took) and told:
            self._sockets[node].taken_s.extend([at_s] * len(told))
            payloads = list(payloads_in(record))
        else:
            payloads = []
        for place, datagram in enumerate(told):
            if self._balance[hash(datagram)] <= 0 or at_s >= self._over_s:
                continue
            if not datagram.is_sent:
                reason = "" if is_intact(payloads[place]) else DAMAGED
                self._sightings[datagram].append(Sighting(at_s=at_s, place=located.place, reason=reason))
            elif at_s < min(self._end_of(node, at_s), self._over_s) - SHUTDOWN_MARGIN_S:
                held.append((datagram, Sighting(at_s=at_s, place=located.place)))

    def _held_in_delivery(self, located: Located) -> list[tuple[Datagram, Sighting]]:
        """Return the held sends of the delivery that a record belongs to. A new delivery releases the earlier ones."""
        record = located.record
        held = self._held[self._process_of[located.file], record.actor if isinstance(record, Took | Did) else ""]
        if isinstance(record, Took):
            for datagram, sighting in held:
                self._sightings[datagram].append(sighting)
            held.clear()
        return held

    # --- the network's trail ---------------------------------------------------------------------------------------

    def _read_network(self, trails: Trails) -> None:
        in_flight: dict[int, Datagram] = {}
        for number, seen in events_of(trails.directory):
            if isinstance(seen, RunJudged):
                continue
            for datagram in recorded_by_network(seen, in_flight):
                self._add_network_datagram(datagram, self._times.when_seen(seen.at), f"{FILE}:{number}")

    def _add_network_datagram(self, datagram: Datagram, at_s: float, place: str) -> None:
        node, is_untold = datagram.node, self._balance[hash(datagram)] < 0
        if datagram.is_sent:
            if is_untold and at_s < self._end_of(node, at_s):
                self._sightings[datagram].append(Sighting(at_s=at_s, place=place))
            return
        socket = self._sockets[node]
        socket.given_s.append(at_s)
        if is_untold:
            self._unread.append((at_s, place, datagram))
