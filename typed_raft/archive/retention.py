"""Decides which base backups `--keep` no longer needs. A deletion is final, so no single clock can cause one.

A base backup must be old enough by the cluster's time, the archiver's clock and its file's modification time. History
can be deleted too early only if all three are ahead together, for more than a day or across a restart of the archiver.
"""

from collections import deque
from typing import Final, NamedTuple

from typed_raft.archive.catalog import Catalog
from typed_raft.archive.files import SegmentHead
from typed_raft.archive.quarantines import suspicion

TRUSTED_AFTER_S: Final = 86_400
"""Seconds for which a clock that has jumped must keep its new time, before pruning relies on it."""

_SLACK_MS: Final = 60_000
"""Allowance for files that are written while the catalog is read."""


class Now(NamedTuple):
    """The bounds of the current Unix time in milliseconds."""

    earliest_ms: int
    latest_ms: int


class ClockHistory:
    """The recent readings of several clocks. The monotonic clock carries each forward to the present."""

    def __init__(self) -> None:
        self._offsets: Final[deque[tuple[float, int]]] = deque()

    def note(self, unix_ms: int, at_s: float) -> None:
        """Note what a clock showed at the monotonic time `at_s`."""
        self._offsets.append((at_s, unix_ms - round(1000 * at_s)))
        while self._offsets[0][0] < at_s - TRUSTED_AFTER_S:
            self._offsets.popleft()

    def now(self, at_s: float) -> Now:
        """Return the bounds at this monotonic time. There must be a reading."""
        offsets = [offset for _, offset in self._offsets]
        return Now(min(offsets) + round(1000 * at_s), max(offsets) + round(1000 * at_s))


def oldest_needed(catalog: Catalog, now: Now, keep_s: int) -> int:
    """Return the number of the latest base backup from which the last `keep_s` seconds can be restored, or 0.

    It must be old by cluster time and by the store's clock, and so must the log before it. A time in the future is
    known to be wrong, so such a file counts as old once a later segment is.
    """
    since_ms, future_ms = now.earliest_ms - 1000 * keep_s, now.latest_ms + _SLACK_MS
    heads = [each.head for chain in catalog.chains for each in chain.segments]
    recent = (each.first for each in heads if any(since_ms < time <= future_ms for time in _times(each)))
    first_recent = min(recent, default=catalog.last_number + 1)
    last_old = max((each.last for each in heads if each.last < first_recent and each.until_ms <= since_ms), default=0)
    old = (
        base.number
        for base in catalog.bases
        if base.number < first_recent
        and not suspicion(base, catalog.headers.quarantined)
        and all(
            time <= since_ms or (time > future_ms and base.number < last_old)
            for time in (base.unix_ms, base.path.modified_ms)
        )
    )
    return max(old, default=0)


def _times(head: SegmentHead) -> list[int]:
    return [
        head.since_ms or 0,
        head.until_ms,
        *(time for each in head.clock_steps for time in (each.from_ms, each.to_ms)),
    ]
