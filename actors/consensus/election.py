"""Leader election: requesting and granting votes (Raft §5.2, §5.4.1), with pre-vote (thesis §9.6)."""

from typing import Final

from msgspec import UNSET

from actors.consensus.core import Core
from actors.consensus.quorum import Ballot
from actors.consensus.role import Role
from messages.ids import NOBODY, NodeId, Term
from messages.log_store import Acknowledge
from messages.wire import PreVote, PreVoteReply, RequestVote, TimeoutNow, VoteReply


class Election:
    """Runs this replica's campaigns and replies to other candidates' vote requests.

    A campaign has two rounds. The pre-vote checks, without incrementing the term, whether the election could be won, so
    that a partitioned replica does not disrupt the leader. The real vote starts a new term. Requests are resent a few
    times, because datagrams get lost. Late replies (slow network or disk) count until the next election timeout starts
    a new campaign.
    """

    def __init__(self, core: Core) -> None:
        self._core: Final = core
        self._ballot = Ballot(cluster_size=core.members.size)
        self._tries = 0
        self._handed_over = Term(0)
        """The latest term in which this replica campaigned because of a leadership transfer (TimeoutNow)."""
        self._withdrew_in: Term | None = None
        """The latest term in which this replica lost a tie-break."""

    # --- campaigning -------------------------------------------------------------------------------------------

    def time_out(self) -> None:
        """Handle an election timeout: start a pre-vote, or resend the vote requests of an undecided campaign."""
        core = self._core
        if core.role is Role.FOLLOWER:
            self._begin_pre_vote()
        elif self._tries < core.settings.campaign_tries:
            self._request_missing_votes()
        elif self._tries == core.settings.campaign_tries:
            self._tries += 1
            core.restart_election_timer(core.now)
        else:
            core.become(Role.FOLLOWER, reason="not enough answers")
            self._begin_pre_vote()

    def give_up(self, reason: str) -> None:
        """End the campaign, become a follower and restart the election timer."""
        self._core.become(Role.FOLLOWER, reason=reason)
        self._core.restart_election_timer(self._core.now)

    def _begin_pre_vote(self) -> None:
        self._core.become(Role.PRE_CANDIDATE, reason="election timeout")
        self._core.leader = None
        self._begin_ballot()
        self._count(self._core.me, granted=True)
        self._request_missing_votes()

    def take_over(self, message: TimeoutNow) -> None:
        """Handle TimeoutNow: start an election at once, without a pre-vote (leadership transfer, thesis §3.10).

        The message is ignored unless its sender is the known leader of this term. A real leader will resend it.
        """
        core = self._core
        refusal = self._takeover_refusal(message)
        core.audit.info("takeover.asked", peer=message.src, term=message.term, refusal=refusal)
        if refusal is None:
            core.become(Role.CANDIDATE, reason="the leader hands over")
            self._handed_over = Term(core.term + 1)
            self._campaign()

    def _takeover_refusal(self, message: TimeoutNow) -> str | None:
        if self._core.leader != message.src:
            return "it was not followed"
        if not self._core.is_introduced:
            return "not introduced"
        if self._core.disk_stands_still:
            return "nothing becomes durable here"
        if not self._core.members.is_voter:
            return "it has no vote"
        return None

    def _begin_ballot(self) -> None:
        self._ballot = Ballot(cluster_size=self._core.members.size)
        self._tries = 0

    def _campaign(self) -> None:
        """Start a new term and vote for this replica. RequestVote is sent once that vote is durable (Raft Figure 2)."""
        self._core.become(Role.CANDIDATE, reason="pre-vote won")
        self._begin_ballot()
        self._core.begin_term(Term(self._core.term + 1), voted_for=self._core.me)
        self._core.restart_election_timer_short()

    def _request_missing_votes(self) -> None:
        self._tries += 1
        for peer in self._core.members.voting_peers:
            if not self._ballot.has_answered(peer):
                self._request_vote(peer)
        self._core.restart_election_timer_short()

    def _request_vote(self, peer: NodeId) -> None:
        core = self._core
        if core.role is Role.PRE_CANDIDATE:
            ask = PreVote(
                src=core.me,
                dst=peer,
                leader=core.leader_or_nobody,
                term=core.term,
                last_log_index=core.log.last_index,
                last_log_term=core.log.last_term,
            )
            core.datagrams.send(ask)
        elif core.hard_state_is_durable:
            core.datagrams.send(
                RequestVote(
                    src=core.me,
                    dst=peer,
                    leader=core.leader_or_nobody,
                    term=core.term,
                    last_log_index=core.log.last_index,
                    last_log_term=core.log.last_term,
                    transfer=True if core.term == self._handed_over else UNSET,
                )
            )

    def pre_vote_replied(self, message: PreVoteReply) -> None:
        """Count a pre-vote reply of the current campaign. Drop replies to earlier campaigns."""
        if self._core.role is not Role.PRE_CANDIDATE or message.proposed != self._core.term + 1:
            self._drop_stale(message)
            return
        self._count(message.src, granted=message.granted)

    def vote_replied(self, message: VoteReply) -> None:
        """Count a vote of the current term. The caller then checks `has_won` (Raft §5.2)."""
        if message.term != self._core.term:
            raise AssertionError("the term was handled first")
        if self._core.role is not Role.CANDIDATE:
            self._drop_stale(message)
            return
        self._count(message.src, granted=message.granted)

    def _count(self, voter: NodeId, *, granted: bool) -> None:
        if voter in self._core.members.voteless:
            return
        self._ballot.count(voter, granted=granted)
        if self._ballot.lost:
            self.give_up("a majority refused")
        elif self._ballot.won and self._core.role is Role.PRE_CANDIDATE:
            self._campaign()

    def members_replaced(self) -> None:
        """Recount the ballot after a membership change, with only the votes of the current voters."""
        members = self._core.members
        self._ballot.count_only({members.me, *members.peers} - members.voteless)

    @property
    def has_won(self) -> bool:
        """True if this replica is a candidate with a majority of votes in the current term."""
        return self._core.role is Role.CANDIDATE and self._ballot.won

    def _drop_stale(self, message: PreVoteReply | VoteReply) -> None:
        self._core.audit.info("message.outdated", type=message.type, peer=message.src, term=message.term)

    # --- voting ------------------------------------------------------------------------------------------------

    def pre_vote_asked(self, message: PreVote) -> None:
        """Handle PreVote: reply whether this replica would grant its vote. Term and vote do not change."""
        core = self._core
        proposed = Term(message.term + 1)
        refusal = self._pre_vote_refusal(message)
        core.audit.info("pre_vote.answered", candidate=message.src, proposed=proposed, refusal=refusal)
        reply = PreVoteReply(
            src=core.me,
            dst=message.src,
            leader=self._recent_leader(),
            term=core.term,
            proposed=proposed,
            granted=refusal is None,
        )
        core.datagrams.send(reply)
        if core.role is Role.PRE_CANDIDATE and message.term == core.term and self._log_refusal(message) is not None:
            self._retry_refused_pre_vote(message.src)
        elif refusal is None and self._loses_tie_break(message):
            self._withdrew_in = core.term
            self.give_up("lost the tie-break")

    def _loses_tie_break(self, message: PreVote) -> bool:
        """Return True if this pre-candidate should withdraw in favour of another, with an equal log and a higher id.

        Otherwise each would grant the other's pre-vote and then vote for itself. A replica withdraws only once per
        term, because the other may be unable to win, for example if it receives no replies.
        """
        core = self._core
        if not core.settings.tie_break or core.role is not Role.PRE_CANDIDATE or self._withdrew_in == core.term:
            return False
        mine = (core.term, core.log.last_index, core.log.last_term)
        is_tie = mine == (message.term, message.last_log_index, message.last_log_term)
        return is_tie and message.src > core.me and message.src in core.members.voting_peers

    def _retry_refused_pre_vote(self, voter: NodeId) -> None:
        """Request a pre-vote from `voter` again if it refused one earlier.

        Called when `voter` itself campaigns with a less up-to-date log: it has no leader either, so it would now agree.
        """
        if self._ballot.forget_refusal(voter):
            self._request_vote(voter)

    def _recent_leader(self) -> NodeId:
        """Return the leader's id if it was heard from recently, else `NOBODY`. Peers redirect clients to this id."""
        core = self._core
        longest_s = core.settings.election_timeout_max_ms / 1000
        is_fresh = core.role is Role.LEADER or core.now <= core.heard_at + longest_s
        return core.leader_or_nobody if is_fresh else NOBODY

    def _pre_vote_refusal(self, message: PreVote) -> str | None:
        if self._core.has_live_leader:
            return "a leader lives"
        if message.term < self._core.term:
            return "its term is over"
        if not self._core.is_introduced:
            return "not introduced"
        return self._log_refusal(message)

    def vote_asked(self, message: RequestVote) -> None:
        """Handle RequestVote: one vote per term, first come first served, only for an up-to-date log (Raft §5.2,
        §5.4.1).
        """
        core = self._core
        if message.term != core.term:
            raise AssertionError("the term was handled first")
        refusal = self._vote_refusal(message)
        if refusal is not None:
            self.refuse_vote(message, refusal)
            return
        core.audit.info("vote.granted", candidate=message.src, term=core.term)
        if core.voted_for is None:
            core.vote_for(message.src)
        core.become(Role.FOLLOWER, reason="voted for another")
        core.restart_election_timer(core.now)
        core.log_store.tell(Acknowledge(reply=self._reply(message.src, granted=True)))

    def _vote_refusal(self, message: RequestVote) -> str | None:
        core = self._core
        if core.leader is not None or (core.has_live_leader and message.transfer is not True):
            return "a leader lives"
        if not core.is_introduced:
            return "not introduced"
        if core.voted_for not in {None, message.src}:
            return "voted for another"
        return self._log_refusal(message)

    def _log_refusal(self, message: PreVote | RequestVote) -> str | None:
        """Return a reason to refuse unless the candidate's log is at least as up-to-date as this one (Raft §5.4.1)."""
        if self._core.log.terms.is_behind(message.last_log_index, message.last_log_term):
            return None
        return "its log is not up-to-date"

    def refuse_vote(self, message: RequestVote, reason: str) -> None:
        """Send a negative VoteReply with the current term, and audit the reason."""
        core = self._core
        core.audit.info("vote.refused", candidate=message.src, term=message.term, reason=reason)
        core.datagrams.send(self._reply(message.src, granted=False))

    def hard_state_saved(self) -> None:
        """Count the candidate's own vote and send RequestVote, now that term and vote are durable (Raft Figure 2)."""
        core = self._core
        if core.role is Role.CANDIDATE and core.hard_state_is_durable and not self._ballot.has_answered(core.me):
            self._count(core.me, granted=True)
            self._tries = 0
            self._request_missing_votes()

    def _reply(self, candidate: NodeId, *, granted: bool) -> VoteReply:
        core = self._core
        return VoteReply(src=core.me, dst=candidate, leader=core.leader_or_nobody, term=core.term, granted=granted)
