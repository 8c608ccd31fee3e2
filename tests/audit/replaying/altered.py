"""Helpers that alter a trail's records in memory, for replay."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeGuard

import msgspec
from msgspec.structs import replace as changed

from audit.reading.directory import read
from audit.reading.records import Did, Event, Located, Record, Took
from audit.reading.trails import NodeTrail
from audit.replaying.comparison import ReplayResult
from audit.replaying.divergence import Divergence
from tests.audit import stories


def of_a_leader(directory: Path) -> NodeTrail:
    """Run a short story into `directory`, and return the longest trail, which is a leader's."""
    stories.short(directory)
    return max(read(directory).nodes, key=lambda node: len(node.records))


def of(
    trail: NodeTrail, records: Sequence[Record], *, has_gaps: bool = False, is_complete_from_start: bool = True
) -> NodeTrail:
    """The same replica with these records, numbered as they would be in its file."""
    located = [
        Located(record=record, file=f"{trail.node}.jsonl", line=place + 1, position=place)
        for place, record in enumerate(records)
    ]
    return replace(trail, records=located, has_gaps=has_gaps, is_complete_from_start=is_complete_from_start)


def records(trail: NodeTrail) -> list[Record]:
    """Return the trail's records as a list that can be altered."""
    return [located.record for located in trail.records]


def is_told(record: Record) -> TypeGuard[Took]:
    """Whether the record is a delivery from another actor."""
    return isinstance(record, Took) and record.by is not None


def is_done(record: Record) -> TypeGuard[Did]:
    """Whether the record is a port call."""
    return isinstance(record, Did)


def place_of(trail: NodeTrail, wanted: Callable[[Record], bool], *, number: int = 20) -> int:
    """Return the position of a matching record, away from the start of the trail."""
    return [place for place, record in enumerate(records(trail)) if wanted(record)][number]


def last(trail: NodeTrail, actor: str) -> Took:
    """The last delivery of an actor."""
    return [each for each in records(trail) if isinstance(each, Took) and each.actor == actor][-1]


def took(trail: NodeTrail, actor: str, kind: str, message: bytes, by: tuple[str, int] | None = None) -> Took:
    """Return an additional delivery, after all others."""
    before = last(trail, actor)
    return changed(before, n=before.n + 1, by=by, type=kind, message=msgspec.Raw(message))


def event(trail: NodeTrail, name: str, **fields: object) -> Event:
    """A named event, as late as the last record."""
    end = trail.records[-1].record
    return Event(at=end.at, clock=end.clock, node=end.node, event=name, level="info", fields=fields)


def diverging(result: ReplayResult) -> Divergence:
    """Return the divergence, which must exist."""
    assert result.divergence is not None
    return result.divergence
