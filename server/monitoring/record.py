"""The history of the cluster's health, for the operator's log and the console."""

import math
from collections.abc import Callable
from typing import Final

from messages.ids import Instant
from protocol.health.cluster import ClusterHealth
from protocol.health.report import NodeReport, State
from server.monitoring.health_events import HealthEvents
from server.monitoring.history import History

PAUSE_S: Final = 2.0
"""Seconds between two reports from which this node counts as paused. After a pause or a start, it gives the others as
long to be heard before it records them as unreachable.
"""


class HealthRecord:
    """Follows the members' reports and the periodic assessments. The core thread writes it, and any may read it."""

    def __init__(self, log: Callable[[str], None], started_at: Instant, wait_scale: float) -> None:
        self.timeline: Final = HealthEvents(log)
        self.history: Final = History(started_at)
        self._pause_s: Final = PAUSE_S * wait_scale
        self._round_at = math.inf
        self._informed_at = started_at + self._pause_s
        self._reports: dict[str, tuple[NodeReport, Instant]] = {}

    def count(self, report: NodeReport, at: Instant) -> None:
        """Add a member's traffic since its previous report."""
        if report.node in self._reports:
            self.history.count(*self._reports[report.node], report, at)
        self._reports[report.node] = report, at

    def record(self, health: ClusterHealth, at: Instant) -> None:
        """Record the health, unless this node has just started or resumed, and cannot know the others' state yet."""
        self._reports = {each.node: self._reports[each.node] for each in health.members if each.node in self._reports}
        if at - self._round_at > self._pause_s:
            self.history.record_pause(health.node, self._round_at)
            self._informed_at = at + self._pause_s
        elif health.available and all(each.state != State.UNREACHABLE for each in health.members):
            self._informed_at = at
        self._round_at = at
        if at >= self._informed_at:
            self.timeline.record(health, at)
            self.history.record(health, at)
