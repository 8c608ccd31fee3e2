"""The last hour of the whole cluster, from the members' health reports: requests, latencies, errors and states."""

import math
from bisect import bisect_right
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Final

import msgspec

from protocol.health.cluster import ClusterHealth, Rates
from protocol.health.report import REPORT_INTERVAL_S, NodeReport, State
from protocol.http.histogram import BOUNDS_S

KEPT_S: Final = 3600
CHANGES_MAX: Final = 2000
"""Maximum number of state changes that are kept."""

MISSED_REPORT_S: Final = 1.5 * REPORT_INTERVAL_S

RECENT_S: Final = 3
"""Seconds over which the current rates are averaged."""


@dataclass(slots=True)
class _Second:
    """The client traffic of all members in one second."""

    requests: float = 0.0
    failed: int = 0
    latencies: list[int] = field(default_factory=lambda: [0] * (len(BOUNDS_S) + 1))


class Change(msgspec.Struct, frozen=True, kw_only=True):
    """The cluster's availability and each member's state from the instant `at` on. The leader's state is `leader`."""

    at: float
    available: bool | None
    """None while this node was paused, and could observe nothing."""
    states: Mapping[str, str]


class History:
    """The record since this process started, on its monotonic clock. One thread writes it, and any may read it."""

    def __init__(self, started_at: float) -> None:
        self.started_at: Final = started_at
        self.changes: Final[deque[Change]] = deque(maxlen=CHANGES_MAX)
        self._seconds: Final[dict[int, _Second]] = {}
        """The seconds with traffic."""
        self._pruned = int(started_at)

    def count(self, before: NodeReport, since: float, report: NodeReport, at: float) -> None:
        """Add the traffic between two reports of a member, received at `since` and at `at`."""
        old, new = before.traffic, report.traffic
        if before.process != report.process or old == new:
            return
        since = max(min(since, at - 0.001), at - KEPT_S)
        failed = max(0, new.failed - old.failed)
        rate = max(0, new.requests - old.requests - failed) / (at - since)
        for second in range(int(since), int(at) + 1):  # spread out, as a second has sometimes more reports than another
            if second not in self._seconds:
                self._seconds[second] = _Second()
            self._seconds[second].requests += rate * (min(at, second + 1) - max(since, second))
        last = self._seconds[int(at)]
        last.failed += failed
        if len(old.latencies) == len(new.latencies) == len(last.latencies):
            for bucket, (earlier, later) in enumerate(zip(old.latencies, new.latencies, strict=True)):
                last.latencies[bucket] += max(0, later - earlier)

    def record(self, health: ClusterHealth, at: float) -> None:
        """Record the members' states if they have changed, and forget traffic that is too old."""
        states = {
            each.node: "leader" if each.role == "leader" and each.state == State.HEALTHY else each.state
            for each in health.members
        }
        if not self.changes or (self.changes[-1].available, self.changes[-1].states) != (health.available, states):
            self._record_lost_leader(health, at)
            self._backdate_unreachable(health, at)
            self.changes.append(Change(at=at, available=health.available, states=states))
        while self._pruned < at - KEPT_S - 60:
            self._seconds.pop(self._pruned, None)
            self._pruned += 1

    def record_pause(self, node: str, since: float) -> None:
        """Record that `node`, which keeps this history, has not run from `since` until now."""
        self.changes.append(Change(at=since, available=None, states={node: "paused"}))

    def _record_lost_leader(self, health: ClusterHealth, at: float) -> None:
        """Record an outage from the last contact with a leader that has just been lost or replaced.

        A failover can be over before the leader counts as unreachable, and would otherwise leave no gap.
        """
        if not self.changes or not (last := self.changes[-1]).available:
            return
        for member in health.members:
            silent_s = (member.last_contact_ms or 0) / 1000
            if last.states.get(member.node) == "leader" != member.role and silent_s > MISSED_REPORT_S:
                states = {**last.states, member.node: State.UNREACHABLE}
                self.changes.append(Change(at=max(last.at, at - silent_s), available=False, states=states))

    def _backdate_unreachable(self, health: ClusterHealth, at: float) -> None:
        """Correct the changes that show an unreachable member as healthy after the last contact with it."""
        for member in health.members:
            if member.state != State.UNREACHABLE or member.last_contact_ms is None:
                continue
            contact_at = at - member.last_contact_ms / 1000
            for index, change in enumerate(tuple(self.changes)):
                if change.at > contact_at and change.states.get(member.node) == State.HEALTHY:
                    states = {**change.states, member.node: State.UNREACHABLE}
                    self.changes[index] = msgspec.structs.replace(change, states=states)

    def rates(self, start: int, end: int) -> Rates:
        """Return the traffic from the second `start` until before `end`."""
        seconds = [found for second in range(start, end) if (found := self._seconds.get(second))]
        latencies = [sum(bucket) for bucket in zip(*(each.latencies for each in seconds), strict=True)]
        if self._was_unavailable(start, end):  # only commands that need no majority were answered
            latencies = []
        return Rates(
            requests_per_s=round(
                sum(each.requests for each in seconds) / max(1.0, end - max(start, self.started_at)), 2
            ),
            failed=sum(each.failed for each in seconds),
            p50_ms=_quantile_ms(latencies, 0.5),
            p99_ms=_quantile_ms(latencies, 0.99),
        )

    def _was_unavailable(self, start: int, end: int) -> bool:
        """Return True if the cluster was unavailable from `start` until `end` without interruption."""
        changes = tuple(self.changes)
        first, last = (bisect_right(changes, float(at), key=lambda each: each.at) for at in (start, end))
        return first > 0 and all(each.available is False for each in changes[first - 1 : last])

    def recent(self, at: float, seconds: int = RECENT_S) -> Rates:
        """Return the traffic of the last `seconds`."""
        end = complete_until(at)
        return self.rates(end - seconds, end)

    def changes_since(self, start: float) -> Iterable[Change]:
        """Return the change that was in effect at `start`, and all later ones."""
        changes = tuple(self.changes)
        return changes[max(0, sum(each.at <= start for each in changes) - 1) :]


def complete_until(at: float) -> int:
    """Return the end of the last second for which the reports of all reachable members have arrived by `at`."""
    return math.floor(at - 0.5)


def _quantile_ms(buckets: Sequence[int], share: float) -> float | None:
    """Estimate a quantile as Prometheus does: linearly within its bucket, and at most the highest bound."""
    rank = share * sum(buckets)
    if not rank:
        return None
    bucket, total = next((bucket, total) for bucket, total in enumerate(accumulate(buckets)) if total >= rank)
    low, high = (0.0, *BOUNDS_S)[bucket], (*BOUNDS_S, BOUNDS_S[-1])[bucket]
    return round(1000 * (high - (high - low) * (total - rank) / buckets[bucket]), 3)
