"""Feeding of a run's records to observers, with a notification at the end of each replica's trail."""

from collections.abc import Iterable, Sequence
from itertools import islice
from typing import Protocol

from audit.reading.files import TrailFile, trail_file
from audit.reading.records import Located
from audit.reading.trails import NodeTrail


class Observer(Protocol):
    """A consumer of the records of all replicas, in causal order."""

    def observe(self, located: Located, /) -> None:
        """Process the next record."""

    def ended(self, located: Located, /) -> None:
        """Handle the end of the trail whose last record is `located`. The replica may have kept running."""


def feed_all(trails: Iterable[NodeTrail], records: Iterable[Located], *observers: Observer) -> None:
    """Feed `records`, the merged records of `trails`, to every observer, skipping damaged ones.

    A damaged record is not what the replica wrote, so it must not count as evidence against it.
    """
    damaged, last = set[tuple[str, int]](), set[tuple[str, int]]()
    for trail in trails:
        damaged.update(_line(trail.records[position]) for position in sorted(trail.damaged))
        there = (position for position in range(len(trail.records) - 1, -1, -1) if position not in trail.damaged)
        last.update(_line(trail.records[position]) for position in islice(there, 1))
    for located in records:
        line = _line(located)
        if line not in damaged:
            for observer in observers:
                observer.observe(located)
        if line in last:
            for observer in observers:
                observer.ended(located)


def _line(located: Located) -> tuple[str, int]:
    return located.file, located.line


def feed(trail: Sequence[Located], *observers: Observer) -> None:
    """Feed every record of `trail`, a list in the order of `merge.merged`, to every observer."""
    last_of_files = {located.file: place for place, located in enumerate(trail)}
    last_of_replicas: dict[TrailFile | str, int] = {}
    for file, place in last_of_files.items():
        named = trail_file(file)
        replica = TrailFile(node=named.node, incarnation=named.incarnation, part=1) if named else file
        last_of_replicas[replica] = max(place, last_of_replicas.get(replica, 0))
    start = 0
    for end in sorted(last_of_replicas.values()):
        for located in trail[start : end + 1]:
            for observer in observers:
                observer.observe(located)
        for observer in observers:
            observer.ended(trail[end])
        start = end + 1


def gaps(trails: Iterable[NodeTrail]) -> dict[str, str]:
    """Map the name of each incomplete trail to the reason: a missing start, or missing or damaged records."""
    found: dict[str, str] = {}
    for trail in trails:
        if not trail.is_complete_from_start:
            found[trail.name] = "the beginning of its trail is missing"
        elif trail.has_gaps:
            found[trail.name] = "records of its trail are missing or damaged"
    return found
