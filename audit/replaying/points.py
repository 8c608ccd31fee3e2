"""Parsing of a point in a run (`--at`), and its resolution to a prefix of each replica's trail.

In `--node` and `--with`, a bare ID means the process at the given point:

| Command | `--node 0001` selects |
|---|---|
| `state`, `diff` | the process that had started last at each point. Without `--node`, they do that for every replica |
| `timeline` | the records of all its processes |
| `extract` | the first process that has the deliveries, since each numbers its own from 1. Stderr names it |

The keys of `state --json` are names for `--node`: by default, each bare ID and each later process.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

from audit.reading.files import ReadError, padded_name
from audit.reading.merge import in_order
from audit.reading.records import Located, Took
from audit.reading.times import times_of
from audit.reading.trails import NodeTrail, Trails
from audit.reading.whole_run import whole_run

HELP: Final = (
    "point in the run: a time of the timeline (12.5), a record (0001.jsonl:17), a delivery (0001/consensus/42 is the "
    "42nd message that this actor received), or 'end'. For a record or a delivery, each replica's state includes "
    "everything that precedes it in causal order"
)

NODE_HELP: Final = (
    "if it was restarted, 0001 means its latest process at that point, 0001.1 its first, 0001.2 its second"
)

_PLACE: Final = re.compile(r"(?P<file>[^/:]+\.jsonl):(?P<line>\d{1,15})", re.ASCII)
_DELIVERY: Final = re.compile(r"(?P<node>[^/]+)/(?P<actor>.+)/(?P<n>\d{1,15})", re.ASCII)
_SECONDS: Final = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?", re.ASCII)
"""A number of seconds. Leading zeros are rejected, because `0001` is a replica id."""
_SHOWN_MAX: Final = 60


@dataclass(frozen=True, slots=True, kw_only=True)
class Cut:
    """A point in a run, as the number of records up to and including it in each trail (by `NodeTrail.name`)."""

    point: str
    counts: dict[str, int]
    seconds: float | None = None
    """Seconds since the start of the run if the point was given as a time, else None."""

    def of(self, trail: NodeTrail) -> Iterator[Located]:
        """Iterate over the records of `trail` up to and including the point."""
        return islice(trail.records, self.counts[trail.name])

    def last(self, trail: NodeTrail) -> Located | None:
        """Return the last record of `trail` at or before the point, or None if there is none."""
        count = self.counts[trail.name]
        return trail.records[count - 1] if count else None

    def current(self, processes: Sequence[NodeTrail]) -> NodeTrail:
        """Return that of one replica's processes which had started last at the point, or else its first."""
        return next((trail for trail in reversed(processes) if self.counts[trail.name]), processes[0])


def cut_at(trails: Trails, point: str) -> Cut:
    """Resolve a point given on the command line. Raises ReadError if it is malformed or not in the trail.

    For a record or a delivery the cut is consistent: it includes every replica's records that precede it in causal
    order. For a time it follows the recorded timestamps.
    """
    seconds = float(point) if _SECONDS.fullmatch(point) else None
    if point == "end":
        counts = {trail.name: len(trail.records) for trail in trails.nodes}
    elif seconds is not None:
        counts = _by_time(trails, seconds)
    else:
        counts = _by_record(trails, record_at(trails, point))
    return Cut(point=point, counts=counts, seconds=seconds)


def _by_time(trails: Trails, seconds: float) -> dict[str, int]:
    since_start = times_of(trails).since_start
    counts: dict[str, int] = {}
    for trail in trails.nodes:
        later = (place for place, located in enumerate(trail.records) if since_start(located.record) > seconds)
        counts[trail.name] = next(later, len(trail.records))
    return counts


def _by_record(trails: Trails, last: Located) -> dict[str, int]:
    owners = {file: trail.name for trail in trails.nodes for file in trail.files}
    counts = Counter({trail.name: 0 for trail in trails.nodes})
    has_restarts = any(trail.incarnation > 1 for trail in trails.nodes)  # which reset or advance logical clocks
    for located in whole_run(trails) if has_restarts else in_order(trails):
        if located.file in owners:
            counts[owners[located.file]] += 1
        if (located.file, located.line) == (last.file, last.line):
            break
    return dict(counts) | (_of_restarted(trails, last, counts) if has_restarts else {})


def _of_restarted(trails: Trails, last: Located, counts: Counter[str]) -> dict[str, int]:
    """Return the counts of restarted replicas, such that each process is current from its start until the next one's.

    The simulator's timeline is like that already. Any other follows logical clocks, which do not order the processes.
    """
    times, found = times_of(trails), dict[str, int]()
    if trails.network is not None and times.is_one_clock:
        return found
    at = times.since_start(last.record)
    for node in {trail.node for trail in trails.nodes if trail.incarnation > 1}:
        processes = processes_of(trails, node)
        named = [each for each in processes if last.file in each.files]
        begun = named or [each for each in processes if times.since_start(each.records[0].record) <= at]
        for trail in processes:
            if not begun or trail.incarnation > begun[-1].incarnation:
                found[trail.name] = 0
            else:
                found[trail.name] = max(counts[trail.name], 1) if trail is begun[-1] else len(trail.records)
    return found


def is_record(point: str) -> bool:
    """Return True if `point` names a record or a delivery, not a time."""
    return bool(_PLACE.fullmatch(point) or _DELIVERY.fullmatch(point))


def record_at(trails: Trails, point: str) -> Located:
    """Return the record that `point` names as FILE:LINE or as a delivery. Raises ReadError if there is none."""
    place, delivery = _PLACE.fullmatch(point), _DELIVERY.fullmatch(point)
    if place is not None:
        found = _at_place(trails, place["file"], int(place["line"]))
    elif delivery is not None:
        found = _deliveries(trails, delivery["node"], delivery["actor"], int(delivery["n"]))
    else:
        raise ReadError(
            f"Invalid point {point[:_SHOWN_MAX]!r}: expected seconds, FILE:LINE, NODE/ACTOR/NUMBER or 'end'."
        )
    for located in found:
        return located
    raise ReadError(f"There is no record {point} in {trails.directory}.")


def _at_place(trails: Trails, file: str, line: int) -> Iterator[Located]:
    records = (located for trail in trails.nodes for located in trail.records)
    return (located for located in records if (located.file, located.line) == (file, line))


def _deliveries(trails: Trails, node: str, actor: str, n: int) -> Iterator[Located]:
    return (
        located
        for trail in trails.nodes
        if node in {trail.name, f"{trail.node}.{trail.incarnation}"}
        for located in trail.records
        if isinstance(located.record, Took) and (located.record.actor, located.record.n) == (actor, n)
    )


def find_trail(trails: Trails, name: str, cut: Cut | None = None) -> NodeTrail:
    """Return the trail of the process `name`. A bare replica ID means its process at `cut`, or else its first."""
    processes = processes_of(trails, name)
    return processes[0] if cut is None else cut.current(processes)


def replicas_in(trails: Trails) -> list[str]:
    """Return the IDs of the replicas that have a trail."""
    return list(dict.fromkeys(trail.node for trail in trails.nodes))


def processes_of(trails: Trails, name: str) -> list[NodeTrail]:
    """Return the trails of a replica (`0001`), or that of one process (`0001.2`). Raises ReadError if there is none."""
    padded = padded_name(name)
    if found := [trail for trail in trails.nodes if padded in {trail.node, f"{trail.node}.{trail.incarnation}"}]:
        return found
    there = ", ".join(trail.name for trail in trails.nodes)
    raise ReadError(f"There is no trail of {name!r} in {trails.directory}; available: {there}.")
