"""What all parts of Consensus share: who this replica is, what it believes, and its ways to act."""

import math
from typing import Final, TypeAlias

from structlog.typing import FilteringBoundLogger

from actors.consensus.log import Log
from actors.consensus.members import Members
from actors.consensus.role import Role
from actors.payload_timeout import excess_characters, extra_timeout_s
from actors.ports import Clients, Datagrams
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
"""What Consensus tells the log store."""


class Core:
    """Owns role, term, vote, the believed leader and the log; decides nothing.

    `now` is the latest instant that any message has told; there is no other clock here.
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
        """Who belongs to the cluster; nobody else keeps a list, only what is known of each."""
        self.configuration: Configuration | None = None
        """What `members` is from; None where that is no business of the log."""
        self.settings: Final = settings
        self.audit: Final = audit
        self.datagrams: Final = datagrams
        self.clients: Final[Clients] = datagrams if clients is None else clients
        self.framing: Final = framing
        self.knows = FIRST
        """The newest version of the data that this replica can read and write."""
        self.log_store: Final = log_store
        self.log: Final = Log()
        self.now = Instant(0.0)
        self.role = Role.FOLLOWER
        self.term = Term(0)
        self.voted_for: NodeId | None = None
        self.leader: NodeId | None = None
        self.disk = ""
        """Where this replica keeps what it promises; empty where nothing outlives it."""
        self.is_introduced = True
        """Whether this replica may vote, and be voted for: see `acquaintances`."""
        self.heard_at = Instant(0.0)
        """When a valid leader was last heard of; the start counts too, for what was heard before it is forgotten."""
        self.timer_epoch = 0
        self.timer_since = Instant(0.0)
        """From when on the election timer counts."""
        self._election_timer: Final = election_timer
        self._durable: tuple[Term, NodeId | None] = (Term(0), None)
        self._owed = 0
        self._owed_since: Instant | None = Instant(0.0)
        """Start of the wait for the next disk report; None until a message tells the current time."""
        self._is_now_current = True
        self._busy_until = Instant(0.0)
        """The disk may need so long for what is large."""

    def note_time(self, at: Instant) -> None:
        """Messages from several threads may overtake one another; time does not go back for that."""
        self.now = max(self.now, at)
        self._is_now_current = True
        if self._owed_since is None:
            self._owed_since = self.now

    def note_earlier_time(self, at: Instant) -> None:
        """Advance to `at`, which lies in the past by an unknown amount: no wait for the disk is measured from it."""
        self.now = max(self.now, at)
        self._is_now_current = False

    def tick(self) -> None:
        """Advance `now` by the smallest step of a float, so that later messages carry a greater instant than earlier
        ones, even if the clock is coarse or has stopped."""
        self.now = Instant(math.nextafter(self.now, math.inf))

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members."""
        return self.members.peers

    @property
    def leader_or_nobody(self) -> NodeId:
        """The believed leader, as messages name it."""
        return NOBODY if self.leader is None else self.leader

    @property
    def has_live_leader(self) -> bool:
        """Whether a leader may hold a lease that counts on this replica's refusing to vote (Raft §6, thesis §6.4.1)."""
        deadline = self.heard_at + self.settings.election_timeout_min_ms / 1000
        return self.role is Role.LEADER or self.now < deadline

    @property
    def hard_state_is_durable(self) -> bool:
        """Whether term and vote would survive a crash: nobody is asked for a vote before (Raft Figure 2)."""
        return self._durable == (self.term, self.voted_for)

    def restore(self, message: Restored) -> None:
        """Be bound by what an earlier process of this replica has promised; beyond the snapshot nothing of it is known
        to be committed."""
        self.term, self.voted_for = self._durable = (message.term, message.voted_for)
        self.log.restore(message.first, message.entries)
        self.audit.info("state.restored", term=self.term, voted_for=self.voted_for, last=self.log.last_index)

    def begin_term(self, term: Term, *, voted_for: NodeId | None) -> None:
        """Enter a newer term, in which nobody leads yet (Raft §5.1)."""
        if term <= self.term:
            raise AssertionError("terms only grow")
        self.audit.info("term.advanced", term=term, previous=self.term)
        self.term = term
        self.leader = None
        self._vote(voted_for)

    def vote_for(self, candidate: NodeId) -> None:
        """Give this term's only vote (Raft §5.2)."""
        if self.voted_for is not None:
            raise AssertionError("one vote per term")
        self._vote(candidate)

    def _vote(self, voted_for: NodeId | None) -> None:
        self.voted_for = voted_for
        self.log_store.tell(SaveHardState(term=self.term, voted_for=voted_for))
        self.expect_report()

    def hard_state_saved(self, message: HardStateSaved) -> None:
        """Take note of what is durable."""
        self._durable = (message.term, message.voted_for)
        self.report_came()

    # --- the disk ----------------------------------------------------------------------------------------------

    def expect_report(self, characters: int = 0) -> None:
        """The log store was told something of so many characters that it is to report when it is durable.

        What is large is written twice, to the log and to the snapshot.
        """
        if more_s := 2 * extra_timeout_s(excess_characters(characters)):
            self._busy_until = Instant(max(self._busy_until, self.now + more_s))
        self._owed += 1
        if self._owed == 1:
            self._owed_since = self.now if self._is_now_current else None

    def report_came(self) -> None:
        """The log store has reported, and the wait for its next report begins. A report carries no time."""
        if self._owed <= 0:
            raise AssertionError("nothing is reported that was not told")
        self._owed -= 1
        self._owed_since, self._is_now_current = None, False

    @property
    def disk_stands_still(self) -> bool:
        """Whether nothing has become durable for the least election timeout, although it should: who can save nothing
        can lead nobody, and need not ask for votes."""
        since = self.now if self._owed_since is None else max(self._owed_since, self._busy_until)
        return self._owed > 0 and (self.now - since) * 1000 >= self.settings.election_timeout_min_ms

    def try_disk_again(self) -> None:
        """There may be room by now; asked for with heartbeats, and at election timeouts."""
        waited_s = 0.0 if self._owed_since is None else self.now - self._owed_since
        if self._owed > 0 and waited_s * 1000 >= self.settings.heartbeat_ms:
            self.log_store.tell(Flush(moves_on=False))

    def become(self, role: Role, *, reason: str) -> None:
        """Change the role; that is all."""
        if role is not self.role:
            self.audit.info("role.changed", role=role, previous=self.role, term=self.term, reason=reason)
            self.role = role

    def restart_election_timer(self, since: Instant) -> None:
        """Expect to hear something within a random election timeout after `since` (Raft §5.2)."""
        self.timer_epoch += 1
        self.timer_since = since
        self._election_timer.tell(Reset(epoch=self.timer_epoch, since=since))

    def restart_election_timer_short(self) -> None:
        """Expect answers to a campaign within the retry interval."""
        self.timer_epoch += 1
        self._election_timer.tell(ResetShort(epoch=self.timer_epoch, since=self.now))
