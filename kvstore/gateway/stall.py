"""The gateway's check of whether its node makes progress for its clients.

The age of a request cannot tell a client whether its command is slow or its node is stalled, so the node tells it.
"""

import math
from typing import Final

from kvstore.gateway.forwarder import Forwarder
from messages.ids import Instant
from messages.kvstore.gateway import ProgressSampled

NO_LEADER_S: Final = 0.25
"""Seconds without a leader to forward to after which a node is stalled. Most elections are shorter."""
LATE_S: Final = 1.0
"""Seconds within which the leader must accept a request, and this node must apply what the leader has applied."""


class StallDetector:
    """The detector of a node that is joining, far behind, installing a snapshot, removed, or cut off from the leader.

    None of its signs depends on how long a command runs or blocks.
    """

    def __init__(self, forwarder: Forwarder, wait_scale: float) -> None:
        self._forwarder: Final = forwarder
        self._progress: ProgressSampled | None = None
        self._no_leader_s: Final = NO_LEADER_S * wait_scale
        self._late_s: Final = LATE_S * wait_scale
        self._no_leader_since = math.inf
        self._target, self._target_at = 0, math.inf
        """An index that the leader has committed, and the time since which this node has to catch up with it."""

    def on_leader(self) -> None:
        """Note that the leader has changed, was lost, or has returned."""
        self._no_leader_since = math.inf

    def on_progress(self, sample: ProgressSampled) -> None:
        """Note how far this node has applied the log."""
        self._progress = sample

    def check(self, now: Instant) -> bool:
        """Return True if the node is stalled. Call it regularly while clients wait."""
        forwarder = self._forwarder
        if forwarder.leader is None:
            self._no_leader_since = min(self._no_leader_since, now)
            return now - self._no_leader_since >= self._no_leader_s
        return max(self._lag_s(now), now - forwarder.unaccepted_since) >= self._late_s

    def _lag_s(self, now: Instant) -> float:
        """Return for how long the node had missed its target at the latest sample, so that a late sample is no lag."""
        if (sample := self._progress) is None:
            return 0.0
        if sample.last_applied >= self._target:
            # Large replies queue up behind the entries or the snapshot, but heartbeats do not.
            self._target, self._target_at = max(self._forwarder.leader_applied, sample.leader_commit_index), now
        return sample.at - self._target_at
