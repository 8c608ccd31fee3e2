"""Matching of sent datagrams with their receipts, by sender and logical clock, which together identify one send."""

from array import array
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import IntEnum
from typing import Final, NamedTuple

from audit.reading.network.losses import Losses

EVERYBODY: Final = "FFFF"
NO_RECORD: Final = -1
_CLOCK_MAX: Final = 2**63 - 1
_FLIGHT_S: Final = 0.1
"""Seconds for which the receiver's trail must continue after a send, before a missing datagram counts as lost."""


class Fate(IntEnum):
    """The outcome of a datagram. The numeric values are embedded in the HTML page."""

    RECEIVED = 0
    LOST = 1
    UNRECORDED = 2
    """The outcome is unknown: the receiver has no trail, or its trail ends while the datagram may be in flight."""
    UNSENT = 3
    """The datagram was received, but no trail records the send: the sender's trail is missing, or it was forged."""
    REPEATED = 4
    """A duplicate receipt: the network delivered the datagram more than once."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Message:
    """One transmission of a datagram between replicas. `send` and `receive` are record positions in causal order."""

    send: int
    receive: int
    source: str
    target: str
    kind: str
    fate: Fate


class _Receipt(NamedTuple):
    position: int
    source: str
    clock: int
    node: str
    kind: str


class _SendLog:
    """One replica's sends, sorted by logical clock. Arrays keep each to about 25 bytes, as there may be millions."""

    def __init__(self) -> None:
        self.clocks: Final = array("q")
        self.positions: Final = array("q")
        self.ways: Final = array("l")
        """For each send, the index of its (target, kind) pair in a table kept by `Matching`."""
        self.arrived: Final = bytearray()

    def add(self, clock: int, position: int, way: int) -> None:
        """Insert a send in clock order. This usually appends, but a replica without storage restarts its clock."""
        place = len(self.clocks) if not self.clocks or clock >= self.clocks[-1] else bisect_right(self.clocks, clock)
        self.clocks.insert(place, clock)
        self.positions.insert(place, position)
        self.ways.insert(place, way)
        self.arrived.insert(place, 0)

    def find(self, clock: int) -> int | None:
        """Return the index of the latest send with logical clock `clock`, or None."""
        place = bisect_right(self.clocks, clock) - 1
        return place if place >= 0 and self.clocks[place] == clock else None


class Matching:
    """Pairs each datagram sent between `replicas` with its receipt, to determine which were lost or duplicated.

    It must be fed all records in causal order. A broadcast (the hello that a replica sends at startup) is meant
    primarily for the simulator, so it does not count as lost if no replica receives it.
    """

    def __init__(self, replicas: Collection[str], losses: Losses | None = None) -> None:
        self._losses: Final = losses
        self._replicas: Final = frozenset(replicas)
        self._sendings: Final[defaultdict[str, _SendLog]] = defaultdict(_SendLog)
        self._ways: Final[list[tuple[str, str]]] = []
        self._numbers: Final[dict[tuple[str, str], int]] = {}
        self._elsewhere: Final[set[tuple[str, int, str]]] = set()
        """Receipts by others than the addressee, such as of broadcasts: (sender, position of the send, receiver)."""
        self._early: Final[list[_Receipt]] = []
        self._last: Final[dict[str, int]] = {}
        """The position of each replica's last record before those in `_recent`."""
        self._recent: Final[defaultdict[str, deque[tuple[float, int]]]] = defaultdict(deque)
        """The times and positions of each replica's records in its last `_FLIGHT_S`."""

    def wrote(self, position: int, node: str, at: float) -> None:
        """Note that `node` wrote a record at `position`, which shows that it was still running."""
        recent = self._recent[node]
        recent.append((at, position))
        while abs(at - recent[0][0]) > _FLIGHT_S:  # a reboot sets the clock back
            self._last[node] = recent.popleft()[1]

    def sent(self, position: int, source: str, clock: int, target: str, kind: str) -> None:
        """Register a sent datagram."""
        if (target in self._replicas or target == EVERYBODY) and 0 <= clock <= _CLOCK_MAX:
            way = self._numbers.setdefault((target, kind), len(self._ways))
            if way == len(self._ways):
                self._ways.append((target, kind))
            self._sendings[source].add(clock, position, way)

    def received(self, position: int, source: str, clock: int, node: str, kind: str) -> Message | None:
        """Pair a datagram that `node` received with the record of its sending.

        Return None if the sender is not a replica, or if that record has not been read yet; `rest` then tries again.
        """
        if source not in self._replicas or not 0 <= clock <= _CLOCK_MAX:
            return None
        receipt = _Receipt(position, source, clock, node, kind)
        found = self._match(receipt)
        if found is None:
            self._early.append(receipt)
        return found

    def rest(self) -> Iterator[Message]:
        """Yield, at the end of the input, the receipts that were not matched yet, then the sends that never arrived."""
        for receipt in self._early:
            yield self._match(receipt) or Message(
                send=NO_RECORD,
                receive=receipt.position,
                source=receipt.source,
                target=receipt.node,
                kind=receipt.kind,
                fate=Fate.UNSENT,
            )
        for source, sendings in self._sendings.items():
            sends = zip(sendings.clocks, sendings.positions, sendings.ways, sendings.arrived, strict=True)
            for clock, send, way, arrived in sends:
                target, kind = self._ways[way]
                if not arrived and target != EVERYBODY:
                    fate = Fate.LOST if self._is_lost(source, clock, send, target) else Fate.UNRECORDED
                    yield Message(send=send, receive=NO_RECORD, source=source, target=target, kind=kind, fate=fate)

    def _is_lost(self, source: str, clock: int, send: int, target: str) -> bool:
        """Return True if a datagram without a receipt was lost. The network's trail decides, where it knows."""
        if self._losses is not None:
            if self._losses.reason(source, clock):
                return True
            if (source, clock) in self._losses.in_flight:
                return False
        return self._last.get(target, NO_RECORD) > send

    def _match(self, receipt: _Receipt) -> Message | None:
        sendings = self._sendings.get(receipt.source)
        place = None if sendings is None else sendings.find(receipt.clock)
        if sendings is None or place is None:
            return None
        send, (target, kind) = sendings.positions[place], self._ways[sendings.ways[place]]
        if target == receipt.node:
            is_again = bool(sendings.arrived[place])
            sendings.arrived[place] = 1
        else:
            is_again = (receipt.source, send, receipt.node) in self._elsewhere
            self._elsewhere.add((receipt.source, send, receipt.node))
        return Message(
            send=send,
            receive=receipt.position,
            source=receipt.source,
            target=receipt.node,
            kind=kind,
            fate=Fate.REPEATED if is_again else Fate.RECEIVED,
        )
