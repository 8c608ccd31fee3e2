"""A common time axis for all replicas: seconds since the first request or, if that is unknown, the first record."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Final, NamedTuple, TypeAlias

from audit.reading.files import trail_file
from audit.reading.network.carried import NETWORK
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located, Opened, Record
from audit.reading.trails import NodeTrail, Trails
from trail.network.events import FILE

ONE_MACHINE_MAX_S: Final = 0.05
"""Maximum difference in seconds between the wall clock offsets of processes that are taken to share one machine."""

Incarnation: TypeAlias = tuple[str, int]
"""The identity of one process: the replica's name and its incarnation number."""

SEEN: Final = 0
PRINTED: Final = -1


class Lifetime(NamedTuple):
    """One process's first and last record times on the monotonic clock, and that clock's offset to wall clock time."""

    node: str
    incarnation: int
    begins: float
    ends: float
    offset_s: float


def offsets_of(lives: Iterable[Lifetime]) -> dict[Incarnation, float]:
    """Return, for each process, the offset in seconds that converts its monotonic clock to wall clock time.

    If a replica's monotonic clock continues across a restart while its wall clock goes back, the date was changed on
    the same machine. The earlier offset is then kept.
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
    """Return the spread of the clock offsets in seconds. Above `ONE_MACHINE_MAX_S`, there are several machines."""
    return max(offsets.values()) - min(offsets.values()) if offsets else 0.0


class Times:
    """Converter of record times to seconds since time zero: the first request or, if unknown, the earliest record.

    If all replicas ran on one machine, their monotonic times are compared directly. Otherwise each is shifted by its
    replica's wall clock offset.
    """

    def __init__(
        self, lives: Iterable[Lifetime], first_records: Iterable[Record], network: NetworkTrail | None = None
    ) -> None:
        """Choose time zero. If `network` has the time of the first request, use it, as in the simulator's report."""
        offsets = offsets_of(chain(lives, _network_lifetime(network)))
        self.is_one_clock: Final = clock_spread_s(offsets) <= ONE_MACHINE_MAX_S
        self._offsets: Final = {} if self.is_one_clock else {node: offset for (node, _), offset in offsets.items()}
        zero = None if network is None else network.zero
        self.zero: Final = "the run began" if zero is None else "the first request was due"
        """A description of time zero, for display."""
        if zero is not None:
            self._start = zero + self._offsets.get(NETWORK, 0.0)
        else:
            self._start = min((self._moved(record) for record in first_records), default=0.0)

    def since_start(self, record: Record) -> float:
        """Return the time of `record` in seconds since time zero."""
        return self._moved(record) - self._start

    def at(self, node: str, since_start: float) -> float:
        """Convert seconds since time zero to a time on the clock of `node`."""
        return since_start + self._start - self._offsets.get(node, 0.0)

    def when_seen(self, at: float) -> float:
        """Convert a time on the network's clock to seconds since time zero."""
        return at + self._offsets.get(NETWORK, 0.0) - self._start

    def of_network(self, node: str, at: float) -> float:
        """Convert a time on the network's clock to a time on the clock of `node`."""
        return at + self._offsets.get(NETWORK, 0.0) - self._offsets.get(node, 0.0)

    def _moved(self, record: Record) -> float:
        return record.at + self._offsets.get(record.node, 0.0)


def incarnation_of(located: Located) -> Incarnation:
    """Return the replica name and incarnation (process) number to which a record belongs.

    Records from the simulator get a placeholder number: `SEEN` for network events, `PRINTED` for stdout and stderr.
    """
    file = trail_file(located.file)
    if file is None:
        return located.record.node, SEEN if located.file == FILE else PRINTED
    return file.node, file.incarnation


def _network_lifetime(network: NetworkTrail | None) -> Iterator[Lifetime]:
    """Yield the simulator's own lifetime, so that its clock is aligned like that of a replica."""
    if network is not None and network.began is not None:
        began = network.began
        yield Lifetime(NETWORK, 1, began.at, began.at, began.wall - began.at)


def lifetimes_of(trails: Iterable[NodeTrail]) -> list[Lifetime]:
    """Return the lifetime of each process whose trail has an `opened` record, which gives its clock offset."""
    return [
        _lifetime((trail.node, trail.incarnation), trail.opened, trail.records[-1].record.at)
        for trail in trails
        if trail.opened is not None
    ]


def lifetimes_in(records: Iterable[Located], whose: Iterable[Incarnation]) -> list[Lifetime]:
    """Return the lifetimes of the processes in `records` (in order per process); `whose` gives a record's process."""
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
    """Build the common time axis for trails that have been read."""
    return Times(lifetimes_of(trails.nodes), [trail.records[0].record for trail in trails.nodes], trails.network)


def times_of_first(batch: Iterable[Located], network: NetworkTrail | None = None) -> Times:
    """Build the common time axis for a live run from its first batch of records."""
    records = list(batch)
    return Times(lifetimes_in(records, map(incarnation_of, records)), [located.record for located in records], network)
