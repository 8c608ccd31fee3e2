"""Detection of busy nodes, so that the gateway and the Consensus actor do not mistake slow work for a failure.

A watchdog thread samples the actors' message handlers. While any node is busy, the gateway extends its request
deadlines, and after very long handlers Consensus is told to expect pauses.

Deadlines move only while a leader is known. The election timeout rises because a single call into C can hold Python's
global interpreter lock, and so stop the whole process.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Final, Protocol

from messages.consensus import ExpectPauses
from messages.ids import Instant, NodeId
from messages.kvstore.gateway import NodeBusy

WINDOW_TICKS: Final = 8
WORKING_TICKS_MIN: Final = 2
"""Number of watchdog samples, out of `WINDOW_TICKS`, that must find an actor busy for the node to count as working."""

LARGE_WORK_CPU_S: Final = 0.15
"""CPU seconds from which a message handler counts as large work: its data is big enough for C calls to hold the GIL
long.
"""

LARGE_WORK_LASTS_S: Final = 3.0
"""Seconds after a very long handler during which pauses are expected, while its log entry is replicated and written."""


class Report(Protocol):
    """The fields of a peer's periodic reachability report that tell whether the peer is busy."""

    @property
    def node(self) -> NodeId:
        """The sender."""

    @property
    def hears(self) -> Mapping[NodeId, Collection[NodeId]]:
        """For each node, the nodes whose messages it receives."""

    @property
    def is_working(self) -> bool:
        """True if the sender's actors were busy recently (its `Activity.is_working`)."""

    @property
    def may_pause(self) -> bool:
        """True if the sender may stall because it recently ran a very long handler (its `Activity.may_pause`)."""


class Activity:
    """Tracks the work of this node and of its peers, and notifies the gateway and Consensus of it.

    Nothing is sent without a known leader, so requests still time out during an outage. `linked` returns for each peer
    whether it is connected. `tick` is called on the watchdog's thread; other threads only set and read single values.
    """

    def __init__(
        self,
        me: NodeId,
        linked: Callable[[], Mapping[NodeId, bool]],
        leader: Callable[[], NodeId | None],
        tell_gateway: Callable[[NodeBusy], None],
        tell_consensus: Callable[[ExpectPauses], None],
    ) -> None:
        self._me: Final = me
        self._linked: Final = linked
        self._leader: Final = leader
        self._tell_gateway: Final = tell_gateway
        self._tell_consensus: Final = tell_consensus
        self.is_working = False
        """True if this node's actors were busy in the last sampling window. Reachability reports tell the peers."""
        self.may_pause = False
        """True if a handler on this node recently reached `LARGE_WORK_CPU_S`. Reachability reports tell the peers."""
        self._large_until = self._peer_large_until = Instant(0.0)
        self._peer_is_working = self._expects_pauses = self._is_transferring = False
        self._ticks = self._working_ticks = 0

    def reported(self, report: Report, at: Instant) -> None:
        """Record a peer's report. It counts only if the peer receives this node's messages.

        A follower's work extends deadlines too, because an idle leader may be waiting for that follower's disk.
        """
        if self._me not in report.hears.get(report.node, ()):
            return
        if report.is_working or report.may_pause:
            self._peer_is_working = True
        if report.may_pause and self._leader() in {self._me, report.node}:
            self._peer_large_until = Instant(at + LARGE_WORK_LASTS_S)

    def note_transfer(self) -> None:
        """Record that a slow link has made progress with entries, requests or replies. That counts as work."""
        self._is_transferring = True

    def tick(self, cpu_s: float | None, at: Instant) -> None:
        """Count a sample of the watchdog: the CPU time of the longest running handler, or None if none is running."""
        self._ticks += 1
        if cpu_s is not None:
            self._working_ticks += 1
            if cpu_s >= LARGE_WORK_CPU_S:
                self._large_until = Instant(at + LARGE_WORK_LASTS_S)
        self.may_pause = at < self._large_until
        expects_pauses = (self.may_pause or at < self._peer_large_until) and self._has_linked_leader
        if expects_pauses != self._expects_pauses:
            self._expects_pauses = expects_pauses
            self._tell_consensus(ExpectPauses(is_on=expects_pauses))
        if self._ticks == WINDOW_TICKS:
            self._end_window(at)

    @property
    def _has_linked_leader(self) -> bool:
        """True if this node leads or is connected to the leader. A pause closes no connection, but a crash does."""
        leader = self._leader()
        return leader is not None and (leader == self._me or self._linked().get(leader, False))

    def _end_window(self, at: Instant) -> None:
        self.is_working = self._working_ticks >= WORKING_TICKS_MIN or self._is_transferring
        if self._leader() is not None and (self.is_working or self._peer_is_working):
            self._tell_gateway(NodeBusy(at=at))
        self._ticks = self._working_ticks = 0
        self._peer_is_working = self._is_transferring = False
