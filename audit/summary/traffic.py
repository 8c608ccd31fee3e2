"""Counts of the messages between replicas: sent, received, lost, duplicated, and dropped by the receiver."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from audit.decoding.matching import Fate, Matching, Message
from audit.decoding.wires import wire_in, wires_in
from audit.reading.network.losses import Losses
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Did, Event, Record, Took


@dataclass(frozen=True, slots=True, kw_only=True)
class TypeCount:
    """Counts for one message type between replicas. The hello to the simulator is not among them.

    `unrecorded` messages may have arrived after the receiver's trail ended, so they do not count as `lost`.
    """

    type: str
    sent: int
    received: int
    lost: int
    repeated: int
    unrecorded: int = 0


class Traffic:
    """Collector that matches sent and received datagrams between `replicas`. It needs records in causal order."""

    def __init__(self, replicas: Collection[str], network: NetworkTrail | None) -> None:
        self.dropped: Final[Counter[str]] = Counter()
        """Number of datagrams and messages that their receiver dropped, by reason."""
        self._repeated: Final[set[object]] = set()
        """Log indexes of duplicate writes, which changed nothing because they had already been applied."""
        self._replicas: Final = frozenset(replicas)
        losses = None if network is None or network.is_alone else Losses(network.directory)
        self._matching: Final = Matching(replicas, losses)
        self._sent: Final[Counter[str]] = Counter()
        self._fates: Final[Counter[tuple[str, Fate]]] = Counter()

    def record(self, position: int, record: Record) -> None:
        """Count the datagrams sent or received in `record`, which is at `position` in the causal order."""
        self._matching.wrote(position, record.node, record.at)
        if isinstance(record, Did):
            if record.port == "datagrams" and (wire := wire_in(record.value)) is not None:
                self._matching.sent(position, record.node, record.clock, wire.dst, wire.type)
                self._sent[wire.type] += wire.dst in self._replicas
        elif isinstance(record, Took) and record.type == "Datagrams":
            for wire in wires_in(record):
                self._count(self._matching.received(position, wire.src, wire.clock, record.node, wire.type))

    def _count(self, message: Message | None) -> None:
        if message is not None:
            self._fates[message.kind, message.fate] += 1

    def observe(self, event: Event) -> None:
        """Count `event` by reason if it reports a dropped or rejected message."""
        fields = event.fields
        match event.event:
            case "datagram.rejected":
                self.dropped[f"datagram rejected: {fields.get('reason')} at {fields.get('where')}"] += 1
            case "message.impossible":
                self.dropped[f"impossible {fields.get('type')}: {fields.get('reason')}"] += 1
            case "message.outdated":
                self.dropped[f"outdated {fields.get('type')}"] += 1
            case "datagram.unsent":
                self.dropped[f"unsent {fields.get('type')}: {fields.get('error')}"] += 1
            case "snapshot.refused":
                self.dropped[f"{event.event}: {fields.get('reason')}"] += 1
            case "write.repeated":
                self._repeated.add(fields.get("index"))
                self.dropped[event.event] = len(self._repeated)
            case "append.rejected" | "report.outdated" | "request.repeated" | "append.rejection_ignored" | "mid.reused":
                self.dropped[event.event] += 1
            case _:
                pass

    def types(self) -> tuple[TypeCount, ...]:
        """Finish matching and return the counts by message type, most frequent first. Call it after the last record."""
        for message in self._matching.rest():
            self._count(message)
        return tuple(self._of(kind, count) for kind, count in self._sent.most_common() if count)

    def _of(self, kind: str, sent: int) -> TypeCount:
        arrived = (Fate.RECEIVED, Fate.REPEATED, Fate.UNSENT)
        return TypeCount(
            type=kind,
            sent=sent,
            received=sum(self._fates[kind, fate] for fate in arrived),
            lost=self._fates[kind, Fate.LOST],
            repeated=self._fates[kind, Fate.REPEATED],
            unrecorded=self._fates[kind, Fate.UNRECORDED],
        )
