"""Which datagram arrived where: sending and receipt are matched by sender and logical clock, which name one sending."""

from array import array
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import IntEnum
from typing import Final, NamedTuple

EVERYBODY: Final = "FFFF"
NO_RECORD: Final = -1
_CLOCK_MAX: Final = 2**63 - 1


class Fate(IntEnum):
    """What became of a datagram; its number stands in the page."""

    RECEIVED = 0
    LOST = 1
    UNRECORDED = 2
    """Nobody was there to record its receipt: the receiver's trail ends before it was sent, or there is none."""
    UNSENT = 3
    """It was received, and no trail says who sent it: the sender's is missing, or it was forged."""
    REPEATED = 4
    """Received again: the network delivered it twice."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Message:
    """One way of one datagram between replicas; `send` and `receive` are positions in the causal order."""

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
    """What one replica sent, by its clock: some 25 bytes each, for there may be millions."""

    def __init__(self) -> None:
        self.clocks: Final = array("q")
        self.positions: Final = array("q")
        self.ways: Final = array("l")
        """To whom, and of which kind: a number of `Matching`."""
        self.arrived: Final = bytearray()

    def add(self, clock: int, position: int, way: int) -> None:
        """Nearly always the latest; a process that keeps nothing begins its clock anew."""
        place = len(self.clocks) if not self.clocks or clock >= self.clocks[-1] else bisect_right(self.clocks, clock)
        self.clocks.insert(place, clock)
        self.positions.insert(place, position)
        self.ways.insert(place, way)
        self.arrived.insert(place, 0)

    def find(self, clock: int) -> int | None:
        """The latest that was sent at `clock`."""
        place = bisect_right(self.clocks, clock) - 1
        return place if place >= 0 and self.clocks[place] == clock else None


class Matching:
    """Is told of all records in causal order, and says what became of the datagrams between `replicas`.

    Of what is meant for everybody (hello), which is meant for the network first, nobody has to receive anything.
    """

    def __init__(self, replicas: Collection[str]) -> None:
        self._replicas: Final = frozenset(replicas)
        self._sendings: Final[defaultdict[str, _SendLog]] = defaultdict(_SendLog)
        self._ways: Final[list[tuple[str, str]]] = []
        self._numbers: Final[dict[tuple[str, str], int]] = {}
        self._elsewhere: Final[set[tuple[str, int, str]]] = set()
        """Where datagrams came that were not meant for that one alone: by sender, position of sending, and receiver."""
        self._early: Final[list[_Receipt]] = []
        self._last: Final[dict[str, int]] = {}
        """The position of each replica's last record."""

    def wrote(self, position: int, node: str) -> None:
        """A record of any kind: its replica was there."""
        self._last[node] = position

    def sent(self, position: int, source: str, clock: int, target: str, kind: str) -> None:
        """A datagram left."""
        if (target in self._replicas or target == EVERYBODY) and 0 <= clock <= _CLOCK_MAX:
            way = self._numbers.setdefault((target, kind), len(self._ways))
            if way == len(self._ways):
                self._ways.append((target, kind))
            self._sendings[source].add(clock, position, way)

    def received(self, position: int, source: str, clock: int, node: str, kind: str) -> Message | None:
        """A datagram came to `node`: which way it had; None where that is told by `rest`, or it is none of these."""
        if source not in self._replicas or not 0 <= clock <= _CLOCK_MAX:
            return None
        receipt = _Receipt(position, source, clock, node, kind)
        found = self._match(receipt)
        if found is None:
            self._early.append(receipt)
        return found

    def rest(self) -> Iterator[Message]:
        """Nothing more comes: what is known only now, and then what never arrived."""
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
            for send, way, arrived in zip(sendings.positions, sendings.ways, sendings.arrived, strict=True):
                target, kind = self._ways[way]
                if not arrived and target != EVERYBODY:
                    fate = Fate.LOST if self._last.get(target, NO_RECORD) > send else Fate.UNRECORDED
                    yield Message(send=send, receive=NO_RECORD, source=source, target=target, kind=kind, fate=fate)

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
