"""Comparison of the datagrams in the replicas' trails with those in the network's trail."""

from collections import Counter, defaultdict, deque
from collections.abc import Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from audit.reading.network.events import events_of
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located
from audit.reading.times import times_of
from audit.reading.trails import Trails
from audit.rules.delivery.discrepancies import DAMAGED, Discrepancies, Sighting
from audit.rules.delivery.fingerprints import Datagram, recorded_by_network, recorded_by_replica
from audit.rules.invariants import Rule, Violation
from audit.rules.invariants.violations import Violations


class DeliveryCheck:
    """Counter of the datagrams in the replicas' records; `conclude` compares them with the network's trail."""

    def __init__(self, trails: Trails, network: NetworkTrail) -> None:
        self._trails: Final = trails
        self._network: Final = network
        self._times: Final = times_of(trails)
        self._balance: Final[Counter[int]] = Counter()
        """The replicas' count minus the network's count per datagram, keyed by hash because there may be millions."""
        self._violations: Final = Violations()
        self._unread: Final[defaultdict[str, Counter[str]]] = defaultdict(Counter)
        whole = {trail.node: True for trail in trails.nodes}
        for trail in trails.nodes:
            is_whole = trail.level == "full" and trail.is_complete_from_start and not trail.has_gaps
            whole[trail.node] = whole[trail.node] and is_whole
        self._whole: Final = frozenset(node for node, is_whole in whole.items() if is_whole)
        """Replicas whose trails are complete and record every message. Only these are compared with the network's."""

    @property
    def can_check(self) -> bool:
        """True if at least one replica's trail is complete and the network's trail is undamaged."""
        return bool(self._whole) and not self._network.is_damaged

    @property
    def violations(self) -> tuple[Violation, ...]:
        """The unexplained discrepancies, up to a limit."""
        return tuple(self._violations.kept)

    @property
    def examined(self) -> frozenset[Rule]:
        """The rules for which the records had evidence."""
        return frozenset(self._violations.examined)

    @property
    def remarks(self) -> tuple[str, ...]:
        """Counts of the datagrams that were delivered but never read for a harmless reason, by replica and reason."""
        return tuple(
            f"{count} datagram{'' if count == 1 else 's'} delivered to {node} and never read: {reason}"
            for node, reasons in sorted(self._unread.items())
            for reason, count in reasons.most_common()
        )

    def ended(self, located: Located, /) -> None:
        """Ignore the end of a trail: `conclude` takes it into account."""

    def observe(self, located: Located, /) -> None:
        """Count the datagrams that a replica's next record sends or receives."""
        if located.record.node not in self._whole:
            return
        try:
            for datagram in map(hash, recorded_by_replica(located)):
                self._balance[datagram] = self._balance.get(datagram, 0) + 1
        except msgspec.MsgspecError, ValueError:
            pass  # not a valid datagram; replay reports it

    def conclude(self) -> None:
        """Compare the counted datagrams with the network's trail, and report unexplained differences."""
        if not self.can_check:
            return
        if self._balance:
            self._violations.examined.add(Rule.TRAILS_AGREE)
        in_flight: dict[int, Datagram] = {}
        for _, seen in events_of(self._trails.directory):
            for datagram in recorded_by_network(seen, in_flight):
                if datagram.node in self._whole:
                    self._count_down(hash(datagram))
        if self._balance:
            self._check(Discrepancies(self._trails, self._network, self._times, self._balance))

    def _count_down(self, datagram: int) -> None:
        self._balance[datagram] -= 1
        if not self._balance[datagram]:
            self._balance.pop(datagram)

    def _check(self, doubts: Discrepancies) -> None:
        for node in sorted(self._whole):
            self._check_sent(node, doubts.missing_from_network[node, True], doubts.missing_from_replica[node, True])
            self._check_received(
                node, doubts.missing_from_network[node, False], doubts.missing_from_replica[node, False]
            )

    def _check_sent(self, node: str, by_replica: Sequence[Sighting], by_network: Sequence[Sighting]) -> None:
        """Report the datagrams of `node` whose send only the replica or only the simulated network recorded.

        If each has such a send, the two are reported together as one altered datagram.
        """
        for mine, seen in zip_longest(by_replica, by_network):
            if mine is not None and seen is not None:
                self._report(f"{node} sent a datagram that the network recorded differently", mine, seen)
            elif mine is not None:
                self._report(f"{node} sent a datagram at {mine.at_s:.3f} s that the network did not record", mine)
            elif seen is not None:
                what = f"the network carried a datagram of {node} at {seen.at_s:.3f} s"
                self._report(f"{what} that is not in the sender's trail", seen)

    def _check_received(self, node: str, taken: Sequence[Sighting], delivered: Sequence[Sighting]) -> None:
        """Report datagrams that `node` read but the simulated network never delivered, and the reverse.

        A datagram that was corrupted in transit, or left unread for a known harmless reason, is not a violation.
        """
        unread = deque(sorted(delivered, key=lambda each: (bool(each.reason), each.at_s)))
        for mine in sorted(taken, key=lambda each: each.reason != DAMAGED):
            seen = unread.popleft() if unread else None
            if mine.reason != DAMAGED or seen is None:
                self._report(f"{node} received a datagram at {mine.at_s:.3f} s that matches no delivery", mine, seen)
        for seen in unread:
            if seen.reason:
                self._unread[node][seen.reason] += 1
            else:
                what = f"{node} never read a datagram that was delivered to it at {seen.at_s:.3f} s"
                self._report(f"{what}, although it had buffer space and kept running", seen)

    def _report(self, sentence: str, *sightings: Sighting | None) -> None:
        places = (None if each is None else each.place for each in sightings)
        self._violations.report(Rule.TRAILS_AGREE, sentence, *places)
