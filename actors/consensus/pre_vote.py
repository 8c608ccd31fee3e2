"""Pre-vote: a node asks whether it could win before it starts a new term (thesis §9.6)."""

from actors.consensus.election import Election
from actors.consensus.role import Role
from messages.ids import NOBODY, NodeId, Term
from messages.wire import PreVote, PreVoteReply


class PreVoteElection(Election):
    """Precedes each campaign with a round that changes no term, so that a partitioned node cannot disrupt a leader."""

    _withdrew_in: Term | None = None
    """The latest term in which this replica lost a tie-break."""

    def _start(self) -> None:
        if self._core.settings.figure_2:
            super()._start()
        else:
            self.start_pre_vote("election timeout")

    def start_pre_vote(self, reason: str) -> None:
        """Become a pre-candidate, and ask the other voters whether they would vote for this node."""
        self._core.become_pre_candidate(reason)
        self._new_ballot()
        self._count(self._core.me, granted=True)
        self._request_missing_votes()

    def _request_vote(self, peer: NodeId) -> None:
        core = self._core
        if core.role is not Role.PRE_CANDIDATE:
            super()._request_vote(peer)
            return
        request = PreVote(
            src=core.me,
            dst=peer,
            leader=core.leader_or_nobody,
            term=core.term,
            last_log_index=core.log.last_index,
            last_log_term=core.log.last_term,
        )
        core.datagrams.send(request)

    def handle_pre_vote_reply(self, message: PreVoteReply) -> None:
        """Count a pre-vote reply of the current campaign. Drop replies to earlier campaigns."""
        if self._core.role is Role.PRE_CANDIDATE and message.proposed == self._core.term + 1:
            self._count(message.src, granted=message.granted)
        else:
            self._core.drop_stale(message)

    def _count(self, voter: NodeId, *, granted: bool) -> None:
        super()._count(voter, granted=granted)
        if self._ballot.won and self._core.role is Role.PRE_CANDIDATE and voter not in self._core.members.voteless:
            self.campaign("pre-vote won")

    def handle_pre_vote(self, message: PreVote) -> None:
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
        if core.role is Role.PRE_CANDIDATE and message.term == core.term and self.log_refusal(message) is not None:
            self.retry_refused_pre_vote(message.src)
        elif refusal is None and self._loses_tie_break(message):
            self._withdrew_in = core.term
            self.give_up("lost the tie-break")

    def _pre_vote_refusal(self, message: PreVote) -> str | None:
        if self._core.has_live_leader:
            return "a leader lives"
        if message.term < self._core.term:
            return "its term is over"
        if not self._core.is_introduced:
            return "not introduced"
        return self.log_refusal(message)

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

    def retry_refused_pre_vote(self, voter: NodeId) -> None:
        """Request a pre-vote from `voter` again if it refused one earlier.

        Called when `voter` shows that it has lost the leader too, so that it may now agree.
        """
        if self._ballot.forget_refusal(voter):
            self._request_vote(voter)

    def _recent_leader(self) -> NodeId:
        """Return the leader's id if it was heard from recently, else `NOBODY`. Peers redirect clients to this id."""
        core = self._core
        longest_s = core.settings.election_timeout_max_ms / 1000
        is_fresh = core.role is Role.LEADER or core.now <= core.heard_at + longest_s
        return core.leader_or_nobody if is_fresh else NOBODY
