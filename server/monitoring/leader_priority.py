"""The choice of a preferred leader (`--leader-priority`). It has no clock and does no I/O.

Priorities play no part in elections, so they cannot delay a failover. Instead, the elected leader transfers leadership.
Every node observes the others all the time, so a new leader already knows which of them are unreliable.

The time for which a node must have been healthy doubles at the node's second failure within an hour, and at each
further one, up to an hour. An orderly restart is no failure.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from messages.ids import NodeId
from protocol.health.cluster import DISK_TROUBLE, ClusterHealth, MemberHealth
from protocol.health.report import NodeReport, State
from util.durations import rough_duration

PRIORITY_MAX: Final = 1000

STABLE_S: Final = 5.0
"""Seconds for which a voter must have been healthy before it gets the leadership."""

MEMORY_S: Final = 3600.0
"""Seconds for which a failure is remembered, and the longest wait for a voter that keeps failing."""


@dataclass(slots=True)
class _Record:
    """The history of one member."""

    process: str
    healthy_since: float | None = None
    wait_s: float = STABLE_S
    failed_at: float = -math.inf
    is_offered: bool = False
    """True from this node's transfer to the member until the member is seen to lead, or fails."""
    announced_since: float | None = None
    """The start of the latest healthy period whose backoff was announced."""

    def fail(self, at: float) -> None:
        """End a healthy period. After repeated failures, the member must stay healthy for twice as long as it did.

        Failures within `STABLE_S` count as one: after a crash, a new leader is elected before the old one seems lost.
        """
        if self.healthy_since is not None and at - self.failed_at >= STABLE_S:
            is_repeated = at - self.failed_at < MEMORY_S
            self.wait_s = min(2 * max(self.wait_s, at - self.healthy_since), MEMORY_S) if is_repeated else STABLE_S
            self.failed_at = at
        self.healthy_since, self.is_offered = None, False

    def is_stable(self, at: float) -> bool:
        """Return True if the member has been healthy for long enough to get the leadership."""
        wait_s = self.wait_s if at - self.failed_at < MEMORY_S else STABLE_S
        return self.healthy_since is not None and at - self.healthy_since >= wait_s


class LeaderPriority:
    """Decides from successive assessments of the cluster when this node should hand over, and to which voter."""

    def __init__(self) -> None:
        self._records: dict[str, _Record] = {}
        self._leader: MemberHealth | None = None

    def successor(self, health: ClusterHealth, reports: Mapping[NodeId, NodeReport], at: float) -> MemberHealth | None:
        """Record an assessment, and return the target if a transfer is due. `reports` may be outdated."""
        if (leader := health.member(health.leader)) is None or not health.available:
            return None  # this node may be the one that is cut off
        self._records = {each.node: self._observe(each, reports.get(NodeId(each.node)), at) for each in health.members}
        self._records[leader.node].is_offered = False
        before, self._leader = self._leader, leader
        if before is not None and before.node in self._records and before.leader_priority > leader.leader_priority:
            self._records[before.node].fail(at)
        if leader.node != health.node or leader.state != State.HEALTHY:
            return None
        ready = [each for each in health.members if each.role == "follower" and self._records[each.node].is_stable(at)]
        best = max(ready, key=lambda each: each.leader_priority, default=leader)
        if best.leader_priority <= leader.leader_priority:
            return None
        record = self._records[best.node]
        if record.is_offered:  # the previous transfer failed, perhaps after an election
            record.fail(at)
        record.is_offered, record.healthy_since = True, at
        return best

    def announce_backoff(self, health: ClusterHealth, at: float) -> str:
        """Describe, once, the wait of a preferred voter that would lead by now if it had not failed; else return "".

        Call it after `successor` has returned None for the same assessment.
        """
        leader = health.member(health.node)
        if leader is None or health.leader != health.node or not health.available:
            return ""
        for each in health.members:
            record = self._records[each.node]
            since = record.healthy_since
            if each.role != "follower" or each.leader_priority <= leader.leader_priority or since is None:
                continue
            if at - since >= STABLE_S and not record.is_stable(at) and record.announced_since != since:
                record.announced_since = since
                wait_s = min(since + record.wait_s, record.failed_at + MEMORY_S) - at
                return (
                    f"Node {each.node} has a higher --leader-priority, but it or a transfer to it failed repeatedly. "
                    f"The next transfer is in {rough_duration(wait_s)}; 'typed-raft transfer' does not wait."
                )
        return ""

    def _observe(self, member: MemberHealth, report: NodeReport | None, at: float) -> _Record:
        process = "" if report is None else report.process
        record = self._records.get(member.node) or _Record(process)
        if report is not None and report.state == State.STOPPING:
            record.healthy_since = None  # an orderly stop is no failure
        if process != record.process or member.state in {State.UNREACHABLE, *DISK_TROUBLE}:
            record.fail(at)
        record.process = process
        if member.state != State.HEALTHY or member.slow_sync_ms:
            record.healthy_since = None
        elif record.healthy_since is None:
            record.healthy_since = at
        return record
