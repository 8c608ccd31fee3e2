"""The round-trip times to the peers and the ages of their reports, from the timestamps in those reports."""

from collections.abc import Mapping
from typing import Final

from messages.ids import Instant, NodeId

PERIOD_S: Final = 0.5
PERIODS: Final = 5
"""The estimate is the lowest sample of this many periods of `PERIOD_S`. Only periods with a sample count, so the
reports that were queued during a pause fill one of them.
"""

BURST_S: Final = 0.01
"""Reports that arrive within this many seconds of each other were queued."""


class RoundTrips:
    """Estimates round-trip times from echoes, as in NTP. One thread may call `receive`, and another the rest."""

    def __init__(self) -> None:
        self._offsets_ms: Final[dict[NodeId, int]] = {}
        """For each peer, the timestamp of its latest report minus this node's time of receipt."""
        self._periods: Final[dict[NodeId, tuple[tuple[Instant, int], ...]]] = {}
        """For each peer, the start and the lowest sample of the latest periods."""
        self.latest_ms: Final[dict[NodeId, int | None]] = {}
        """The sample from each peer's latest report, which is an upper bound on that report's delay."""

    def receive(self, peer: NodeId, sent_ms: int, echo_ms: int | None, at: Instant) -> None:
        """Record a report's own timestamp and its echo of this node's."""
        at_ms = timestamp_ms(at)
        self._offsets_ms[peer] = sent_ms - at_ms
        if echo_ms is None or echo_ms > at_ms + 1:  # the latter echoes the clock before a reboot
            self.latest_ms[peer] = None
            self._periods.pop(peer, None)
            return
        sample_ms = self.latest_ms[peer] = max(0, at_ms - echo_ms)
        periods = self._periods.get(peer, ())
        if not periods or at - periods[-1][0] >= PERIOD_S:
            self._periods[peer] = (*periods[1 - PERIODS :], (at, sample_ms))
        elif sample_ms < periods[-1][1]:
            self._periods[peer] = (*periods[:-1], (periods[-1][0], sample_ms))

    def echoes(self, at: Instant) -> Mapping[NodeId, int]:
        """Return each peer's latest timestamp, plus the time for which this node has held it."""
        at_ms = timestamp_ms(at)
        return {peer: at_ms + offset_ms for peer, offset_ms in self._offsets_ms.copy().items()}

    def estimate_ms(self, peer: NodeId) -> int | None:
        """Return the round-trip time to a peer; None until there are enough samples."""
        periods = self._periods.get(peer, ())
        return min(dict(periods).values()) if len(periods) == PERIODS else None


class ReportDates:
    """Dates the reports that each peer sends at least every `interval_s`, so that queued ones do not count as new.

    A report that arrives after a silence or in a burst is dated by its sender's clock, from the previous one. Any other
    is dated by its arrival, so a clock that has stopped or restarted misleads for one interval at most. The first
    report by a new clock has no previous one, so it counts as new even if it was queued.
    """

    def __init__(self, interval_s: float) -> None:
        self._interval_s: Final = interval_s
        self._previous: Final[dict[NodeId, tuple[Instant, int, Instant]]] = {}
        """The arrival, the timestamp and the date of each peer's latest report."""

    def date(self, peer: NodeId, sent_ms: int, at: Instant) -> Instant:
        """Return the time from which the age of a report counts."""
        arrived_at, previous_ms, dated_at = self._previous.get(peer, (at, 0, at))
        elapsed_s = (sent_ms - previous_ms) / 1000
        is_steady = max(elapsed_s / 2, BURST_S) < at - arrived_at <= 2 * self._interval_s
        dated_at = at if is_steady or not 0 < previous_ms <= sent_ms else Instant(min(at, dated_at + elapsed_s))
        self._previous[peer] = at, sent_ms, dated_at
        return dated_at


def timestamp_ms(at: Instant) -> int:
    """Return an instant of the monotonic clock in whole milliseconds."""
    return round(at * 1000)
