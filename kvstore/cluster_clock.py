"""Cluster time: the time by which keys expire, which a minority of wrong wall clocks cannot move.

Every majority of voters includes a correct wall clock. So the true time is no earlier than the time that a majority
has reached, and no later than the time that a majority has not passed. Cluster time advances by the monotonic clock,
and is stepped only when it leaves these bounds, to the nearer one. With all of three voters reachable, both bounds are
the median. With two, they are the two clocks, so that neither can move cluster time by itself.

If all nodes restart and no majority of the clocks agrees, they know only the earliest and the latest time that it can
be. Keys expire by the earliest time, which `TIME` returns too, but new TTLs count from the latest. So keys may expire
late by the difference, even after the clocks agree again.
"""

from collections.abc import Iterable
from typing import Final

from msgspec import Struct

from messages.ids import Instant, NodeId
from messages.kvstore.store import TimeOfDay

REPORT_VALID_S: Final = 0.4
"""Maximum age in seconds of a peer's clock report. With the default election timeout or a longer one, a new leader
thus never uses a report from before a VM pause.
"""

AGREEMENT_MS: Final = 1000
"""Maximum disagreement of a majority's wall clocks, in milliseconds, at which a node initializes cluster time from
them.
"""

DELAY_MS: Final = 100
"""Allowance for the network delay of a report, in milliseconds; the delay makes the peer's clock appear slow."""

STEP_BACK_AFTER_S: Final = 3.0
"""Seconds for which cluster time must be ahead of a majority's wall clocks before it is set back. The wait is needed
because delayed reports make those clocks appear slow.
"""

UPDATE_GAP_MAX_S: Final = 0.2
"""Maximum seconds that one gap between updates counts towards `STEP_BACK_AFTER_S`: the process may have been
stopped.
"""

ANNOUNCE_EVERY_S: Final = 1.0
ANNOUNCE_STEP_MS: Final = 20
"""The store is sent the time every `ANNOUNCE_EVERY_S` seconds, and immediately after a step of `ANNOUNCE_STEP_MS`."""


class _Report(Struct, frozen=True):
    """A peer's clocks as offsets: the milliseconds to add to this node's monotonic clock."""

    at: Instant
    wall: float
    cluster: float | None


class _Bounds(Struct, frozen=True):
    """Lower and upper bound of the true time, as offsets from the monotonic clock in milliseconds."""

    lower: float
    upper: float


class ClusterClock:
    """One node's cluster time, computed from the clock readings that it is given; it reads no clock itself.

    Times named `at` are monotonic seconds, the others milliseconds since 1970. Call `update` several times a second,
    and after `receive`.
    """

    def __init__(self, me: NodeId, voters: Iterable[NodeId]) -> None:
        self._me: Final = me
        self._voters = frozenset(voters)
        self._reports: Final[dict[NodeId, _Report]] = {}
        self._offset: float | None = None
        """Cluster time as an offset from the monotonic clock; None until a majority agrees, or a voter reports
        its own.
        """
        self._last_bounds: _Bounds | None = None
        """The lower and upper bound of the true time, as computed when a majority was last reachable."""
        self._ahead_for_s = 0.0
        self._updated_at = Instant(0.0)
        self._announced: TimeOfDay | None = None

    def set_voters(self, voters: Iterable[NodeId]) -> None:
        """Set the voters, whose clocks determine cluster time from now on."""
        self._voters = frozenset(voters)

    def receive(self, peer: NodeId, *, wall_ms: int, cluster_ms: int, at: Instant) -> None:
        """Record a peer's wall clock and cluster time, received at `at`; 0 stands for a time that it did not report."""
        if wall_ms:
            cluster = cluster_ms - at * 1000 if cluster_ms else None
            self._reports[peer] = _Report(at=at, wall=wall_ms - at * 1000, cluster=cluster)

    def cluster_ms(self, at: Instant) -> int:
        """Return the cluster time to report to peers; 0 while this node has none."""
        return 0 if self._offset is None else int(at * 1000 + self._offset)

    def update(self, *, wall_ms: int, at: Instant) -> TimeOfDay | None:
        """Compare cluster time with this node's wall clock and the reports; returns a message for the store, if due."""
        own = wall_ms - at * 1000
        walls, cluster_times = [own] if self._me in self._voters else [], []
        for peer, report in self._reports.items():
            if peer in self._voters and at - report.at <= REPORT_VALID_S:
                walls.append(report.wall)
                if report.cluster is not None:
                    cluster_times.append(report.cluster)
        bounds = self._bounds(sorted(walls))
        if cluster_times:
            self._follow_peers(max(cluster_times), bounds)
        if bounds is not None:
            self._last_bounds = bounds
            self._follow_majority(own, bounds, min(at - self._updated_at, UPDATE_GAP_MAX_S))
        self._updated_at = at
        return self._announce(self._time(at, walls or [own]))

    def _bounds(self, walls: list[float]) -> _Bounds | None:
        """Return the bounds of the true time, given the voters' sorted wall clocks; None if they are not a majority."""
        majority = len(self._voters) // 2 + 1
        return _Bounds(lower=walls[-majority], upper=walls[majority - 1]) if len(walls) >= majority else None

    def _follow_peers(self, latest: float, bounds: _Bounds | None) -> None:
        """Advance cluster time to the latest one that a voter reports: a restart loses it, and a VM pause leaves it
        behind.
        """
        if bounds is not None:
            latest = min(latest, bounds.upper)
        if self._offset is None or latest > self._offset:
            self._offset = latest

    def _follow_majority(self, own: float, bounds: _Bounds, elapsed_s: float) -> None:
        """Keep cluster time within the bounds of the true time; if it is unset, initialize it once they are close
        enough.
        """
        if self._offset is None:
            if bounds.upper - bounds.lower > AGREEMENT_MS:
                return
            self._offset = min(own, bounds.upper)
        self._offset = max(self._offset, bounds.lower)
        self._ahead_for_s = self._ahead_for_s + elapsed_s if self._offset > bounds.upper + DELAY_MS else 0.0
        if self._ahead_for_s >= STEP_BACK_AFTER_S:
            self._offset, self._ahead_for_s = bounds.upper, 0.0

    def _time(self, at: Instant, walls: list[float]) -> TimeOfDay:
        """Return cluster time or, while this node has none, the range in which the true time must be."""
        if self._offset is not None:
            return TimeOfDay(at=at, unix_ms=self.cluster_ms(at))
        bounds = self._last_bounds or _Bounds(min(walls), max(walls))
        return TimeOfDay(
            at=at,
            unix_ms=int(at * 1000 + bounds.lower),
            uncertainty_ms=int(bounds.upper - bounds.lower),
            has_majority=self._last_bounds is not None,
        )

    def _announce(self, time: TimeOfDay) -> TimeOfDay | None:
        last = self._announced
        if (
            last is not None
            and time.at - last.at < ANNOUNCE_EVERY_S
            and time.has_majority == last.has_majority
            and abs(step_ms(last, time)) < ANNOUNCE_STEP_MS
            and abs(time.uncertainty_ms - last.uncertainty_ms) < ANNOUNCE_STEP_MS
        ):
            return None
        self._announced = time
        return time


def step_ms(before: TimeOfDay, after: TimeOfDay) -> int:
    """Return the milliseconds by which the time was stepped forward between two messages; negative for a step back."""
    return after.unix_ms - before.unix_ms - round((after.at - before.at) * 1000)
