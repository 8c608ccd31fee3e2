"""Handing leadership over, so that nobody has to wait for an election timeout when a leader stops (thesis §3.10)."""

from typing import Final

from actors.consensus.core import Core
from actors.consensus.leading import Leading
from actors.consensus.role import Role
from actors.consensus.serving import Serving
from messages.address import Address
from messages.consensus import AnswerOverdue, HeartbeatDue
from messages.ids import Instant, NodeId, Term
from messages.leadership import Confirm, HandedOver, Propose
from messages.wire import TimeoutNow


class LeadershipTransfer:
    """Owns the transfer that is under way: since when, who is to take over, and who is not waited for any more.

    A leader that is asked takes no writes from then on, and lets every follower hear of it. The first that answers, and
    has all of its log, is told to campaign at once. Others vote for it although a leader lives, so before that the
    lease is given up, for the rest of the term: who was told may campaign late. Reads are served all the while.

    All that the leader took is committed before it lets go, so its clients have their answers. Where nobody has taken
    over within an election timeout, it leads on. It has let go for good when somebody else is heard to lead.
    """

    def __init__(
        self, core: Core, leading: Leading, serving: Serving, superior: Address[HandedOver] | None = None
    ) -> None:
        self._core: Final = core
        self._leading: Final = leading
        self._serving: Final = serving
        self._superior: Final = superior
        self._term: Term | None = None
        """In which this replica led when it was asked; None when no transfer is under way."""
        self._since = Instant(0.0)
        self._wanted: NodeId | None = None
        """Who is to lead, where that was said."""
        self._successor: NodeId | None = None
        self._told_at = Instant(0.0)
        self._missed: dict[NodeId, Instant] = {}
        """Whose answer was overdue, and when each had been heard then."""
        self._gone: set[NodeId] = set()
        """Who has not answered when it was asked once more."""
        self._held: Propose | None = None
        self._removed_in = Term(0)
        """The latest term in which this replica led, and looked for a successor because it has no vote any more."""

    @property
    def is_under_way(self) -> bool:
        """Whether this leader is about to let go, and takes no writes."""
        return self._term == self._core.term

    def begin(self, to: NodeId | None = None) -> None:
        """Look for a successor, unless that is being done; it is over at once where there is nobody to look for.

        It is to be `to`, if anybody in particular.
        """
        core = self._core
        if self._term is not None:
            return
        if core.role is not Role.LEADER:
            self._end("it did not lead")
            return
        self._term, self._since, self._successor, self._wanted = core.term, core.now, None, to
        self._missed.clear()
        self._gone.clear()
        core.audit.info("transfer.begun", term=core.term)
        if core.members.is_voter or self._removed_in != core.term:
            core.restart_election_timer(core.now)
        if not core.members.is_voter:
            self._removed_in = core.term  # it looks again and again, but for no longer than an election timeout
        for peer in core.peers:
            self._leading.show(peer)

    def go_on(self) -> None:
        """This replica leads: let go as soon as there is somebody to take over, or give up when there is no hope."""
        if self._term is None:
            return
        if not self.is_under_way:
            self._end("it was elected again")
        elif not any(self._may_answer(peer) for peer in self._candidates):
            self._end("no other replica answers")
        elif self._successor is None or self._successor in self._gone or self._successor not in self._candidates:
            self._successor = self._found()
            if self._successor is not None:
                self._hand_over(self._successor)
        elif (self._core.now - self._told_at) * 1000 >= self._core.settings.campaign_retry_ms:
            self._tell(self._successor)
            self._leading.show(self._successor)

    @property
    def _candidates(self) -> tuple[NodeId, ...]:
        """Those of the others that may lead."""
        voters = self._core.members.voting_peers
        return voters if self._wanted is None else tuple(peer for peer in voters if peer == self._wanted)

    def _may_answer(self, peer: NodeId) -> bool:
        """Whether `peer` lived when the transfer began, or has answered since, and has not failed to do so later."""
        _, lease = self._leading.known()
        deadline = lease.contact(peer) + self._core.settings.election_timeout_min_ms / 1000
        return self._since < deadline and peer not in self._gone

    def _found(self) -> NodeId | None:
        """Who has answered what was sent since, and has the whole log, all of which is committed."""
        log = self._core.log
        if log.commit_index < log.last_index:
            return None
        followers, lease = self._leading.known()
        ready = (peer for peer in followers.up_to_date(log.last_index) if lease.confirmed_by(peer) >= self._since)
        return next((peer for peer in ready if peer not in self._gone and peer in self._candidates), None)

    def _hand_over(self, successor: NodeId) -> None:
        """From now on somebody else may be elected at any time."""
        _, lease = self._leading.known()
        lease.give_up()
        self._tell(successor)

    def _tell(self, successor: NodeId) -> None:
        core = self._core
        self._told_at = core.now
        core.audit.info("transfer.offered", peer=successor, term=core.term)
        core.datagrams.send(TimeoutNow(src=core.me, dst=successor, leader=core.me, term=core.term))

    def remind(self, message: HeartbeatDue | AnswerOverdue) -> bool:
        """Time goes on, and somebody may not have answered; whether a transfer is under way that has to go on."""
        if not self.is_under_way or message.term != self._term:
            return False
        if isinstance(message, AnswerOverdue):
            self._miss(message.peer)
        return True

    def _miss(self, peer: NodeId) -> None:
        """A datagram may have been lost, so it is asked once more; then it is not waited for any longer."""
        _, lease = self._leading.known()
        heard_at = lease.confirmed_by(peer)
        if self._missed.get(peer) == heard_at:
            self._gone.add(peer)
        else:
            self._missed[peer] = heard_at
            self._leading.show(peer)

    def holds_back(self, message: Propose | Confirm) -> bool:
        """Whether what the store proposes has to wait; of several such proposals, only the first can be taken."""
        if not self.is_under_way or isinstance(message, Confirm) or message.after != self._core.log.last_index:
            return False
        self._held = self._held or message
        return True

    def followed(self) -> None:
        """Somebody else leads, and clients were sent there: this replica may stop."""
        core = self._core
        if self._term is not None:
            core.audit.info("leadership.transferred", term=core.term, leader=core.leader)
            self._report()

    def time_out(self) -> bool:
        """An election timeout is over; whether that ends a transfer, so that writes are taken again."""
        if self._term is None:
            return False
        self._end("it took too long")
        return True

    def _end(self, reason: str) -> None:
        """Nobody has taken over, or there was nothing to hand over."""
        core = self._core
        if core.role is Role.LEADER:
            core.audit.info("leadership.kept", term=core.term, reason=reason)
        else:
            core.audit.info("leadership.not_held", term=core.term, leader=core.leader_or_nobody, reason=reason)
        self._report()

    def _report(self) -> None:
        """Tell who leads now, and take what was held back."""
        self._term = None
        if self._superior is not None:
            self._superior.tell(HandedOver(leader=self._core.leader))
        held, self._held = self._held, None
        if held is not None:
            self._serving.asked(held)
