"""Detection of a trail directory that several runs of `node.py` have used, for example through one `RAFT_TRAIL`.

The replicas of a second run name their files as restarted replicas do, so the names do not tell the two cases apart.
The signs are a replica that ran twice at once, and a cluster that started without the state of one that had stopped.
`audit.rules.arrivals` finds a third: most datagrams from a peer are not in that peer's full trail.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import NamedTuple

import msgspec

from audit.reading.records import VOLATILE, Event, Opened, Took
from audit.reading.times import ONE_MACHINE_MAX_S
from audit.reading.trails import NodeTrail


class Span(NamedTuple):
    """The start and end of a trail, in Unix time (seconds)."""

    begins: float
    ends: float
    trail: NodeTrail
    opened: Opened


class _Restored(msgspec.Struct):
    disk: str | None = None


def signs_of_reuse(spans: Sequence[Span]) -> Iterator[str]:
    """Yield a sentence for each sign that the trails, sorted by their start, are of more than one run."""
    spans = [span for span in spans if span.opened.process is msgspec.UNSET]  # a server has a directory of its own
    for first, second in pairwise(sorted(spans, key=lambda span: span.trail.node)):
        if first.trail.node == second.trail.node and second.begins + ONE_MACHINE_MAX_S < first.ends:
            yield f"{first.trail.name} and {second.trail.name} ran at the same time"
    for earlier, later in pairwise(_periods(spans)):
        nodes = {span.trail.node for span in later}
        # A minority proves nothing: the trails of idle replicas can end long before their processes do.
        is_majority = 2 * len(nodes) > 1 + len(later[0].opened.peers)
        is_again = any(span.trail.node in nodes for span in earlier)
        if is_majority and is_again and not _continues(earlier, later):
            yield f"all replicas had stopped when a cluster without their state started in {later[0].trail.files[0]}"


def _periods(spans: Sequence[Span]) -> list[list[Span]]:
    """Split the trails wherever no replica was running."""
    periods: list[list[Span]] = []
    end = float("-inf")
    for span in spans:
        if span.begins > end:
            periods.append([])
        periods[-1].append(span)
        end = max(end, span.ends)
    return periods


def _continues(earlier: Sequence[Span], later: Sequence[Span]) -> bool:
    """Return True if a later process may have had the disk of an earlier one."""
    disks = {span.trail.node: _disk(span) for span in earlier if span.opened.storage not in VOLATILE}
    first_lives = {span.trail.node: span for span in reversed(later) if span.opened.storage not in VOLATILE}
    return any(
        disk == disks[node] if (disk := _disk(span)) and disks.get(node) else not _starts_empty(span)
        for node, span in first_lives.items()
    )


def _disk(span: Span) -> str | None:
    """Return the ID of the disk that a process started with, or None if its trail does not show it."""
    for located in span.trail.records if span.trail.level == "full" else ():
        if isinstance(located.record, Took) and located.record.type == "Restored":
            with suppress(msgspec.MsgspecError):
                return msgspec.json.decode(located.record.message, type=_Restored).disk
    return None


def _starts_empty(span: Span) -> bool:
    events = (each.record for each in span.trail.records if isinstance(each.record, Event))
    return next((each.fields.get("term") == 0 for each in events if each.event == "state.restored"), False)
