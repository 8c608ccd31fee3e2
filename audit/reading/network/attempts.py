"""What clients wanted, over all the MIDs under which they asked for it: each attempt has one of its own."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from pathlib import Path

from audit.reading.network.carried import common_fields, text_in
from audit.reading.network.events import events_of
from capture.events import RequestSent


def attempts_of(directory: Path, mids: Collection[str]) -> frozenset[str]:
    """The MIDs of all attempts at what was asked for under any of `mids`, these included; raises OSError."""
    firsts = {first for mid, first in _asked(directory) if mid in mids}
    if not firsts:
        return frozenset(mids)
    return frozenset(mids).union(mid for mid, first in _asked(directory) if first in firsts)


def first_attempts(directory: Path) -> dict[str, str]:
    """Of each attempt that was not the first at something, the MID of that; raises OSError."""
    return {mid: first for mid, first in _asked(directory) if mid != first}


def _asked(directory: Path) -> Iterator[tuple[str, str]]:
    """Each request's MID, and the one under which its client asked for the same thing first."""
    for _, seen in events_of(directory):
        if isinstance(seen, RequestSent):
            yield text_in(common_fields(seen.message).MID), seen.first
