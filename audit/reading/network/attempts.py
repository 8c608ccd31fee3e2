"""Grouping of client retries: each attempt at the same operation has its own MID (message id)."""

from collections.abc import Collection, Iterator
from pathlib import Path

from audit.reading.network.carried import common_fields, text_in
from audit.reading.network.events import events_of
from trail.network.events import RequestSent


def attempts_of(directory: Path, mids: Collection[str]) -> frozenset[str]:
    """Return `mids` plus the MIDs of all other attempts at the same operations. Raises OSError."""
    firsts = {first for mid, first in _asked(directory) if mid in mids}
    if not firsts:
        return frozenset(mids)
    return frozenset(mids).union(mid for mid, first in _asked(directory) if first in firsts)


def first_attempts(directory: Path) -> dict[str, str]:
    """Map the MID of each retry to the MID of the first attempt. Raises OSError."""
    return {mid: first for mid, first in _asked(directory) if mid != first}


def _asked(directory: Path) -> Iterator[tuple[str, str]]:
    """Yield each request's MID together with the MID of the first attempt at the same operation."""
    for _, seen in events_of(directory):
        if isinstance(seen, RequestSent):
            yield text_in(common_fields(seen.message).MID), seen.first
