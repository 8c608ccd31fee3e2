"""The gateway's channel to the leader: sends pending requests, and resends what may have been lost.

While the node runs a large command, lost requests are resent at about 1 MB in 2 s. A request can also wait 2 s for its
resend if a relaying node loses it in a brief second fault.
"""

import math
from collections.abc import Iterable
from typing import Final

from msgspec import UNSET, UnsetType

from actors.ports import Datagrams
from kvstore.gateway.deadlines import Deadlines
from kvstore.gateway.pending import PendingRequest, PendingRequests, RetryTimer, count_fitting
from messages.address import Address
from messages.ids import Instant, NodeId, SequenceNumber, Term
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.store import Forwarded
from messages.wire import Forward, ForwardReplies

REROUTED_S: Final = 1.0
"""Seconds after a change of the route to the leader during which retries do not back off, even if a node is busy.
One retry may not be enough, because the leader changes its own route a little earlier or later.
"""

BLOCKED_REPORT_INTERVAL_S: Final = 1.0
"""Maximum seconds between reports of blocked requests. The leader skips the blocked clients of a silent node."""


class Forwarder:
    """The sender of one gateway's requests to the leader of `term`. `leader` is None while that is unreachable."""

    def __init__(
        self,
        me: NodeId,
        process: str,
        datagrams: Datagrams,
        store: Address[Forwarded],
        pending: PendingRequests,
        time: Deadlines,
    ) -> None:
        self.me: Final = me
        self.process: Final = process
        self._datagrams: Final = datagrams
        self._store: Final = store
        self._pending: Final = pending
        self._time: Final = time
        self.term = Term(0)
        self.leader: NodeId | None = None
        self.accepted = SequenceNumber(0)
        """The highest sequence number that the leader is known to have accepted, from its replies or from the log."""
        self.leader_applied = 0
        """The highest log index that a leader has reported as applied."""
        self._rerouted_at: Final[dict[NodeId, Instant]] = {}
        self._retry_timer = RetryTimer()
        self._retried: tuple[SequenceNumber, SequenceNumber] | None = None
        """The oldest request's number and `accepted` at the last retry; None once the leader has made progress."""
        self._blocked_reported_at = Instant(0.0)
        self._reported_blocked = False
        """True if the last report to the leader listed any blocked request."""

    @property
    def unaccepted_since(self) -> float:
        """The arrival time of the oldest request that the leader has not accepted, unless a busy node explains that."""
        request = self._pending.sent.get(SequenceNumber(self.accepted + 1))
        return math.inf if request is None or self.leader == self.me or self._time.extension_s else request.arrived_at

    def begin_term(self, term: Term) -> None:
        """Switch to a new term. Requests are numbered anew, so no earlier backoff applies to them."""
        self.term, self.accepted, self._retry_timer = term, SequenceNumber(0), RetryTimer()
        self._retry_timer.reset_backoff(self._time.now)

    def set_leader(self, leader: NodeId | None) -> None:
        """Send to this leader from now on, or with None to nobody."""
        self.leader = leader

    def on_replies(self, message: ForwardReplies) -> bool:
        """Note the leader's progress. Return False if the message is for another term, or for a former process."""
        if message.term != self.term or message.asker != self.process:
            return False
        self.accepted = max(self.accepted, message.taken)
        self.leader_applied = max(self.leader_applied, message.applied)
        return True

    def on_commit(self, number: SequenceNumber) -> None:
        """Note that the log has this request, so that the leader has accepted it and all earlier ones."""
        self.accepted = max(self.accepted, number)

    def on_rerouted(self, node: NodeId, at: Instant) -> None:
        """Note that the route to or from a node has changed, so that earlier messages may have been lost."""
        self._rerouted_at[node] = at
        if self.leader in {node, None}:  # a link returns before the first heartbeat on it
            self._retry_timer.reset_backoff(at)

    def send(
        self,
        first: SequenceNumber,
        requests: Iterable[PendingRequest],
        waiting: tuple[SequenceNumber, ...] | UnsetType = UNSET,
        unanswered: tuple[SequenceNumber, ...] | UnsetType = UNSET,
    ) -> None:
        """Send requests to the leader, numbered from `first`."""
        leader = self.leader
        assert leader is not None
        forwarded = [
            ForwardedRequest(connection=each.connection, call=each.call)
            if each.ends is None and not each.is_delayed
            else ForwardedRequest(
                connection=each.connection,
                call=each.call,
                ends=UNSET if each.ends is None else each.ends[0],
                waited_ms=round((self._time.now - each.arrived_at) * 1000) if each.is_delayed else UNSET,
            )
            for each in requests
        ]
        forward = Forward(
            src=self.me,
            dst=leader,
            leader=leader,
            term=self.term,
            asker=self.process,
            first=first,
            settled=self._pending.settled,
            asked=tuple(forwarded),
            waiting=waiting,
            unanswered=unanswered,
        )
        if leader == self.me:
            self._store.tell(Forwarded(forwards=(forward,), at=self._time.now))
        else:
            self._datagrams.send(forward)

    def report_blocked(self) -> None:
        """Report the blocked requests to the leader if that is due, so that it keeps serving them."""
        now, parked = self._time.now, self._pending.parked
        is_due = now >= self._blocked_reported_at + BLOCKED_REPORT_INTERVAL_S / 2
        if is_due and self.leader is not None and (parked or self._reported_blocked):
            self._blocked_reported_at, self._reported_blocked = now, bool(parked)
            self.send(self._pending.next, (), tuple(parked))

    def resend(self) -> None:
        """Resend requests that the leader has not accepted, or ask again for the oldest reply: either may be lost."""
        if self.leader is None or self._pending.oldest is None:
            return
        now, (number, oldest) = self._time.now, self._pending.oldest
        if unanswered := self._pending.selective_acknowledgement(now):
            self.send(self._pending.next, (), unanswered=unanswered)
        if self._retried not in {None, (number, self.accepted)}:  # a retry repeats about 1 MB, so many may be needed
            self._retried = None
            self._retry_timer.reset_backoff(now)
        rerouted_at = self._rerouted_at.get(self.leader)
        backs_off = self._time.extension_s > 0 and (rerouted_at is None or now >= rerouted_at + REROUTED_S)
        if not self._retry_timer.is_due(oldest.arrived_at, now, backs_off=backs_off):
            return
        self._retried = number, self.accepted
        lost = [request for number, request in self._pending.sent.items() if number > self.accepted]
        if lost:
            self.send(SequenceNumber(self.accepted + 1), lost[: count_fitting(lost)])
        if self._retry_timer.should_request_reply(number, oldest.arrived_at, now):
            if len(self._pending.sent) < self._pending.next - number:  # or later replies would be repeated too
                self.send(self._pending.next, (), unanswered=tuple(self._pending.sent))
            self.send(number, ())  # without requests, this asks for the replies again
