"""The term check that every peer message passes first, and the role changes of Raft's Figure 4 (Raft §5.1, §5.2)."""

from typing import Final

from actors.consensus.core import Core
from actors.consensus.election import Election
from actors.consensus.following import Following
from actors.consensus.installing import SnapshotReceiver
from actors.consensus.leading import Leading
from actors.consensus.role import Role
from actors.consensus.term_limit import is_plausible_term
from messages.causes import Cause
from messages.ids import NOBODY, Term
from messages.wire import AppendEntries, InstallSnapshot, PeerMessage, RequestVote, SteppedDown, TermMessage


class Terms:
    """Steps down on seeing a newer term, rejects requests from older terms, and establishes the term's leader."""

    def __init__(
        self, core: Core, election: Election, following: Following, installing: SnapshotReceiver, leading: Leading
    ) -> None:
        self._core: Final = core
        self._election: Final = election
        self._following: Final = following
        self._installing: Final = installing
        self._leading: Final = leading

    # --- Figure 2, "Rules for Servers: All Servers" ------------------------------------------------------------

    def is_current(self, message: TermMessage) -> bool:
        """Return True if `message` is of the current term, after adopting its term if that is newer (Raft §5.1).

        A RequestVote is ignored while a leader is alive, except in a leadership transfer (thesis §4.2.3).
        """
        core = self._core
        if message.term == core.term:
            return True
        if message.term < core.term:
            self._reject_stale(message)
            return False
        if isinstance(message, RequestVote) and core.has_live_leader and message.transfer is not True:
            core.audit.info("vote.refused", candidate=message.src, term=message.term, reason="a leader lives")
            return False
        return self.enter(message.term, message)

    def enter(self, term: Term, message: PeerMessage) -> bool:
        """Become a follower in the newer `term` (Raft §5.1). Return False and ignore it if the term is implausible."""
        core = self._core
        if not is_plausible_term(term, core.term):
            core.drop_impossible(message, f"term {term}")
            return False
        self._report_pause()
        self.become_follower(f"{message.type} of a newer term")
        core.begin_term(term, voted_for=None)
        return True

    def _reject_stale(self, message: TermMessage) -> None:
        """Reject a request of an older term, so that its sender learns the current one. Drop other stale messages."""
        match message:
            case AppendEntries():
                self._following.reject_stale(message)
            case InstallSnapshot():
                self._installing.reply_stale(message)
            case RequestVote():
                self._election.refuse_vote(message, "its term is over")
            case _:
                self._core.drop_stale(message)

    def become_follower(self, reason: str) -> None:
        """Become a follower, ending any campaign or leadership (Raft §5.1)."""
        core = self._core
        if core.role is Role.LEADER:
            self._leading.end()
        if core.role is not Role.FOLLOWER:
            core.restart_election_timer(core.now)
        core.become_follower(reason)

    # --- Figure 2, "Rules for Servers: Candidates": the end of an election -------------------------------------

    def recognize_leader(self, message: AppendEntries | InstallSnapshot) -> bool:
        """Follow the sender as leader of this term (Raft §5.2). Return False if the term has another leader."""
        core = self._core
        if core.leader not in {None, message.src}:
            core.drop_impossible(message, "another one leads")
            return False
        if core.role is not Role.FOLLOWER:
            self.become_follower("a leader of this term")
        if core.leader is None:
            self._installing.note_leader(message.src)
        core.recognize_leader(message.src)
        core.heard_at = core.now
        return True

    def lead_if_elected(self) -> None:
        """Become leader if a majority has granted its votes (Raft §5.2)."""
        if self._election.has_won:
            self._installing.note_leader(self._core.me)
            self._leading.begin()

    # --- beyond Figure 2: stepping down within a term, and pauses ----------------------------------------------

    def step_down(self, reason: str, cause: Cause) -> None:
        """Become a follower in the same term. A leader then tells its followers, so that they need not time out.

        It serves no more reads, and never leads this term again. So its lease no longer needs their refusal of votes.
        """
        core = self._core
        was_leader = core.role is Role.LEADER
        self.become_follower(reason)
        if was_leader and core.settings.leader_notices:
            core.causes.note_announced(core.me, core.term, cause)
            core.causes.report("stepped_down", core.term, cause)
            for peer in core.members.voting_peers:
                core.datagrams.send(SteppedDown(src=core.me, dst=peer, leader=NOBODY, term=core.term, cause=cause))

    def _report_pause(self) -> None:
        """Report if this leader, which had a majority until then, was just paused for long enough to be replaced."""
        core, settings = self._core, self._core.settings
        paused_s = core.resumed_at - core.paused_at
        if core.role is not Role.LEADER or paused_s * 1000 < settings.election_timeout_min_ms - settings.heartbeat_ms:
            return
        contact = self._leading.lease.last_contact(core.now)
        had_majority = self._leading.elected_at <= core.paused_at < contact + core.pause_min_s
        if had_majority and (core.now - core.resumed_at) * 1000 < settings.election_timeout_min_ms:
            core.causes.report("stepped_down", core.term, Cause.PAUSE, duration_s=paused_s)
