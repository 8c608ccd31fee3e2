"""One time line for all replicas: seconds since the first request, or since the first record where none is known."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Final, NamedTuple, TypeAlias

from audit.reading.files import trail_file
from audit.reading.network.carried import NETWORK
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located, Opened, Record
from audit.reading.trails import NodeTrail, Trails
from capture.events import FILE

ONE_MACHINE_MAX_S: Final = 0.05
"""The clocks of replicas on one machine are one clock; what they say of the time on the wall differs by less."""

Incarnation: TypeAlias = tuple[str, int]
"""A replica's name, and which of its processes."""

SEEN: Final = 0
PRINTED: Final = -1


class Lifetime(NamedTuple):
    """One process: from when to when it wrote, by the monotonic clock, and what that lacks to the time on the wall."""

    node: str
    incarnation: int
    begins: float
    ends: float
    offset_s: float


def offsets_of(lives: Iterable[Lifetime]) -> dict[Incarnation, float]:
    """What to add to the monotonic clock of each process to have the time on the wall.

    Where that clock went on from one process to the next, and the time on the wall went back, it is the same machine,
    and somebody has set the date: so what was true before stays so.
    """
    offsets: dict[Incarnation, float] = {}
    before: Lifetime | None = None
    for life in sorted(lives):
        offset_s = life.offset_s
        if before is not None and before.node == life.node and before.ends <= life.begins:
            offset_s = max(offset_s, offsets[before.node, before.incarnation])
        offsets[life.node, life.incarnation] = offset_s
        before = life
    return offsets


def clock_spread_s(offsets: Mapping[Incarnation, float]) -> float:
    """By how much the clocks of processes differ; more than `ONE_MACHINE_MAX_S`, and they are of several machines."""
    return max(offsets.values()) - min(offsets.values()) if offsets else 0.0


class Times:
    """Tells when something was, in seconds since the first request was due, or else since the first record of all.

    Where all replicas ran on one machine, their records' times are comparable as they are; else each is moved by what
    its replica says of the time on the wall.
    """

    def __init__(
        self, lives: Iterable[Lifetime], first_records: Iterable[Record], network: NetworkTrail | None = None
    ) -> None:
        """With a `network` that says when the first request was due, that is the zero, as in the simulator's report."""
        offsets = offsets_of(chain(lives, _network_lifetime(network)))
        self.is_one_clock: Final = clock_spread_s(offsets) <= ONE_MACHINE_MAX_S
        self._offsets: Final = {} if self.is_one_clock else {node: offset for (node, _), offset in offsets.items()}
        zero = None if network is None else network.zero
        self.zero: Final = "the run began" if zero is None else "the first request was due"
        """What was at second 0."""
        if zero is not None:
            self._start = zero + self._offsets.get(NETWORK, 0.0)
        else:
            self._start = min((self._moved(record) for record in first_records), default=0.0)

    def since_start(self, record: Record) -> float:
        """When `record` was written, in seconds since zero."""
        return self._moved(record) - self._start

    def at(self, node: str, since_start: float) -> float:
        """What the clock of `node` shows, so many seconds after zero."""
        return since_start + self._start - self._offsets.get(node, 0.0)

    def when_seen(self, at: float) -> float:
        """When the clock of the network showed `at`, in seconds since zero."""
        return at + self._offsets.get(NETWORK, 0.0) - self._start

    def of_network(self, node: str, at: float) -> float:
        """What the clock of `node` showed when that of the network showed `at`."""
        return at + self._offsets.get(NETWORK, 0.0) - self._offsets.get(node, 0.0)

    def _moved(self, record: Record) -> float:
        return record.at + self._offsets.get(record.node, 0.0)


def incarnation_of(located: Located) -> Incarnation:
    """Whose trail the record stands in; `SEEN` and `PRINTED` are no process, but what others know of one."""
    file = trail_file(located.file)
    if file is None:
        return located.record.node, SEEN if located.file == FILE else PRINTED
    return file.node, file.incarnation


def _network_lifetime(network: NetworkTrail | None) -> Iterator[Lifetime]:
    """The simulator is one more process."""
    if network is not None and network.began is not None:
        began = network.began
        yield Lifetime(NETWORK, 1, began.at, began.at, began.wall - began.at)


def lifetimes_of(trails: Iterable[NodeTrail]) -> list[Lifetime]:
    """The processes whose trails say what their clocks were."""
    return [
        _lifetime((trail.node, trail.incarnation), trail.opened, trail.records[-1].record.at)
        for trail in trails
        if trail.opened is not None
    ]


def lifetimes_in(records: Iterable[Located], whose: Iterable[Incarnation]) -> list[Lifetime]:
    """The same of single records, each process's in their order; `whose` says of each in whose trail it stands."""
    opened: dict[Incarnation, Opened] = {}
    ends: dict[Incarnation, float] = {}
    for located, who in zip(records, whose, strict=True):
        ends[who] = located.record.at
        if isinstance(located.record, Opened):
            opened.setdefault(who, located.record)
    return [_lifetime(who, each, ends[who]) for who, each in opened.items()]


def _lifetime(who: Incarnation, opened: Opened, ends: float) -> Lifetime:
    return Lifetime(*who, opened.at, ends, opened.wall - opened.at)


def times_of(trails: Trails) -> Times:
    """The time line of what was read."""
    return Times(lifetimes_of(trails.nodes), [trail.records[0].record for trail in trails.nodes], trails.network)


def times_of_first(batch: Iterable[Located], network: NetworkTrail | None = None) -> Times:
    """The time line of a run that goes on, by the first records of it that have come."""
    records = list(batch)
    return Times(lifetimes_in(records, map(incarnation_of, records)), [located.record for located in records], network)
