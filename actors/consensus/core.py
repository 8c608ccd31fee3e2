"""The server state (Raft Figure 2) and the ports that all components of the Consensus actor share."""

import math
from typing import Final, TypeAlias

from structlog.typing import FilteringBoundLogger

from actors.consensus.log import Log
from actors.consensus.members import Members
from actors.consensus.role import Role
from actors.ports import Clients, Datagrams
from actors.replication.payload_timeout import excess_characters, extra_timeout_s
from actors.settings import Settings
from messages.address import Address
from messages.consensus import HardStateSaved, Restored
from messages.election_timer import Reset, ResetShort
from messages.framing import UDP, Framing
from messages.ids import NOBODY, Instant, NodeId, Term
from messages.log_store import (
    Acknowledge,
    Append,
    DropChunks,
    Flush,
    SaveDisk,
    SaveHardState,
    SaveMembers,
    StoreChunk,
    Truncate,
)
from messages.members import Configuration
from messages.versions import FIRST

ToLogStore: TypeAlias = (
    SaveHardState | SaveDisk | SaveMembers | Append | Acknowledge | Truncate | StoreChunk | DropChunks | Flush
)
"""The messages that Consensus sends to the log store."""

DISK_WORKING_S: Final = 2.0
"""Seconds for which the disk counts as working, not stalled, after the log store has reported progress.

This covers the fsync at the end of a long write, during which no progress is reported.
"""


class Core:
    """Holds the role, current term, vote, known leader and log. It makes no protocol decisions.

    `now` is the latest timestamp of any message received; Consensus has no other clock.
    """

    def __init__(
        self,
        *,
        me: NodeId,
        peers: tuple[NodeId, ...],
        settings: Settings,
        audit: FilteringBoundLogger,
        datagrams: Datagrams,
        log_store: Address[ToLogStore],
        election_timer: Address[Reset | ResetShort],
        clients: Clients | None = None,
        framing: Framing = UDP,
    ) -> None:
        self.me: Final = me
        self.members = Members(me, peers)
        """The current cluster members. This is the only member list; other components keep only per-peer state."""
        self.configuration: Configuration | None = None
        """The configuration that `members` derives from. None if membership is not stored in the log."""
        self.settings: Final = settings
        self.audit: Final = audit
        self.datagrams: Final = datagrams
        self.clients: Final[Clients] = datagrams if clients is None else clients
        self.framing: Final = framing
        self.knows = FIRST
        """The newest data version (format of log entries and records) that this replica can read and write."""
        self.log_store: Final = log_store
        self.log: Final = Log()
        self.now = Instant(0.0)
        self.role = Role.FOLLOWER
        self.term = Term(0)
        self.voted_for: NodeId | None = None
        self.leader: NodeId | None = None
        self.disk = ""
        """This replica's disk id. Empty for volatile storage."""
        self.is_introduced = True
        """True if this replica may vote and campaign: enough peers have registered its disk id, or none need to."""
        self.heard_at = Instant(0.0)
        """Time of the last contact with a valid leader. Startup counts too, because earlier contact is forgotten."""
        self.timer_epoch = 0
        self.timer_since = Instant(0.0)
        """The time from which the current election timeout is measured."""
        self._election_timer: Final = election_timer
        self._durable: tuple[Term, NodeId | None] = (Term(0), None)
        self._owed = 0
        self._owed_since: Instant | None = Instant(0.0)
        """The time since which the log store's next write confirmation has been awaited, for disk stall detection.

        None if the wait began at an unknown time; the next message with a current timestamp then sets it.
        """
        self._is_now_current = True
        self._busy_until = Instant(0.0)
        """The time until which a large write may keep the disk busy without counting as a stall."""
        self.disk_works_until = Instant(0.0)
        """The time until which the log store counts as busy with a long operation that is making progress."""

    def note_time(self, at: Instant) -> None:
        """Advance `now` to `at`. Time never goes back, although messages from different threads may be reordered."""
        self.now = max(self.now, at)
        self._is_now_current = True
        if self._owed_since is None:
            self._owed_since = self.now

    def note_earlier_time(self, at: Instant) -> None:
        """Advance `now` to `at`, a timestamp that may be long out of date.

        A wait for the disk is not measured from such a timestamp, since the disk could then wrongly appear stalled.
        """
        self.now = max(self.now, at)
        self._is_now_current = False

    def tick(self) -> None:
        """Advance `now` by the smallest step of a float, so that later messages carry a greater instant than earlier
        ones, even if the clock is coarse or has stopped."""
        self.now = Instant(math.nextafter(self.now, math.inf))

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The ids of the other cluster members, learners included."""
        return self.members.peers

    @property
    def leader_or_nobody(self) -> NodeId:
        """The id of the known leader, or `NOBODY`, for the `leader` field of messages."""
        return NOBODY if self.leader is None else self.leader

    @property
    def has_live_leader(self) -> bool:
        """True if a leader may hold a lease that relies on this replica refusing votes (Raft §6, thesis §6.4.1)."""
        deadline = self.heard_at + self.settings.election_timeout_min_ms / 1000
        return self.role is Role.LEADER or self.now < deadline

    @property
    def hard_state_is_durable(self) -> bool:
        """True if the current term and vote are on disk. A candidate requests no votes until then (Raft Figure 2)."""
        return self._durable == (self.term, self.voted_for)

    def restore(self, message: Restored) -> None:
        """Load term, vote and log entries at startup. Entries after the snapshot are not known to be committed."""
        self.term, self.voted_for = self._durable = (message.term, message.voted_for)
        self.log.restore(message.first, message.entries)
        self.audit.info("state.restored", term=self.term, voted_for=self.voted_for, last=self.log.last_index)

    def begin_term(self, term: Term, *, voted_for: NodeId | None) -> None:
        """Advance to a newer term, whose leader is not known yet, and persist term and vote (Raft §5.1)."""
        if term <= self.term:
            raise AssertionError("terms only grow")
        self.audit.info("term.advanced", term=term, previous=self.term)
        self.term = term
        self.leader = None
        self._vote(voted_for)

    def vote_for(self, candidate: NodeId) -> None:
        """Cast and persist this term's only vote (Raft §5.2)."""
        if self.voted_for is not None:
            raise AssertionError("one vote per term")
        self._vote(candidate)

    def _vote(self, voted_for: NodeId | None) -> None:
        self.voted_for = voted_for
        self.log_store.tell(SaveHardState(term=self.term, voted_for=voted_for))
        self.expect_report()

    def hard_state_saved(self, message: HardStateSaved) -> None:
        """Record the term and vote that the log store has made durable."""
        self._durable = (message.term, message.voted_for)
        self.report_came()

    # --- the disk ----------------------------------------------------------------------------------------------

    def expect_report(self, characters: int = 0) -> None:
        """Record that a write of size `characters` awaits the log store's confirmation, for disk stall detection.

        A large write extends the stall timeout by twice its estimated duration: it goes to both the log and the
        snapshot.
        """
        if more_s := 2 * extra_timeout_s(excess_characters(characters)):
            self._busy_until = Instant(max(self._busy_until, self.now + more_s))
        self._owed += 1
        if self._owed == 1:
            self._owed_since = self.now if self._is_now_current else None

    def report_came(self) -> None:
        """Record that the log store has confirmed a write, for disk stall detection.

        A confirmation has no timestamp, so the wait for the next one is measured from a later message that has one.
        """
        if self._owed <= 0:
            raise AssertionError("nothing is reported that was not told")
        self._owed -= 1
        self._owed_since, self._is_now_current = None, False

    def disk_is_working(self, at: Instant) -> None:
        """Record that the log store was making progress at `at`, so that its delay does not count as a stall."""
        self.disk_works_until = Instant(at + DISK_WORKING_S)
        self._busy_until = max(self._busy_until, self.disk_works_until)

    @property
    def disk_stands_still(self) -> bool:
        """True if the disk has stalled: writes are pending and none was confirmed for the minimum election timeout.

        Such a replica can neither lead nor campaign.
        """
        since = self.now if self._owed_since is None else max(self._owed_since, self._busy_until)
        return self._owed > 0 and (self.now - since) * 1000 >= self.settings.election_timeout_min_ms

    def try_disk_again(self) -> None:
        """Ask the log store to retry a pending sync, in case disk space was freed. Called on heartbeats and
        timeouts.
        """
        waited_s = 0.0 if self._owed_since is None else self.now - self._owed_since
        if self._owed > 0 and waited_s * 1000 >= self.settings.heartbeat_ms:
            self.log_store.tell(Flush(moves_on=False))

    def become(self, role: Role, *, reason: str) -> None:
        """Set the role and write an audit event. No other state changes."""
        if role is not self.role:
            self.audit.info("role.changed", role=role, previous=self.role, term=self.term, reason=reason)
            self.role = role

    def restart_election_timer(self, since: Instant) -> None:
        """Restart the election timer with a randomized timeout, measured from `since` (Raft §5.2)."""
        self.timer_epoch += 1
        self.timer_since = since
        self._election_timer.tell(Reset(epoch=self.timer_epoch, since=since))

    def restart_election_timer_short(self) -> None:
        """Restart the election timer with the short retry interval of a campaign (`campaign_retry_ms`)."""
        self.timer_epoch += 1
        self._election_timer.tell(ResetShort(epoch=self.timer_epoch, since=self.now))
