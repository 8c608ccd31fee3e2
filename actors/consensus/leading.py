"""The leader's role: log replication, commitment and linearizable reads (Raft §5.3, §5.4.2, §8; thesis §6.4)."""

from collections.abc import Mapping
from typing import Final

from actors.consensus.announcing import append_entries, confirmation_request, heartbeat, lead
from actors.consensus.core import Core
from actors.consensus.followers import Followers
from actors.consensus.hedging import Hedging
from actors.consensus.lease import Lease
from actors.consensus.loss_estimator import LossEstimator
from actors.consensus.requests import Requests
from actors.consensus.role import Role
from actors.replication.batch import is_one_batch
from actors.replication.payload_timeout import estimated_characters
from messages.address import Address
from messages.consensus import AnswerOverdue, HeartbeatDue
from messages.entry import Entry, no_op
from messages.ids import Instant, LogIndex, NodeId
from messages.log_store import Append
from messages.replicator import (
    Acknowledged,
    ChunkTaken,
    Heard,
    Heartbeat,
    Lead,
    Rejected,
    Replicate,
    ScheduleHeartbeat,
    StepDown,
)
from messages.wire import AppendAccepted, AppendRejected, ClientRequest, Get, Put, SnapshotReply

ToReplicator = (
    Lead | StepDown | Replicate | Heartbeat | ScheduleHeartbeat | Acknowledged | Rejected | Heard | ChunkTaken
)
Reply = AppendAccepted | AppendRejected | SnapshotReply
"""The replies that a follower sends to its leader."""


class Leading:
    """The leader's volatile state and rules: follower progress, the lease, and the heartbeat round that
    confirms reads.
    """

    def __init__(self, core: Core, requests: Requests, replicators: Mapping[NodeId, Address[ToReplicator]]) -> None:
        if not set(replicators) >= set(core.peers):
            raise AssertionError("a replicator for each peer")
        self._core: Final = core
        self._requests: Final = requests
        self._replicators: Final = replicators
        self._opened_at = LogIndex(0)
        """The index of the no-op that opened this term."""
        self._followers = Followers(core.members)
        self._lease = self._new_lease()
        self._hedging = Hedging(core, self._followers, self._lease, replicators)
        self._loss: Final = LossEstimator()
        self._confirming_since: Instant | None = None
        self._hedged_round: tuple[Instant | None, LogIndex] = (None, LogIndex(0))
        """The send time of the latest hedged confirmation round, and the commit index at that time."""
        self._to_hand_on: dict[NodeId, Instant] = {}
        self._returned: list[NodeId] = []
        """The followers that just became usable again, after silence or a snapshot transfer."""

    def begin(self) -> None:
        """Become leader: append the term's no-op entry (Raft §8) together with the writes that waited for a leader."""
        core = self._core
        core.become(Role.LEADER, reason="elected")
        core.leader = core.me
        core.restart_election_timer(core.now)
        self._opened_at = LogIndex(core.log.last_index + 1)
        self._followers = Followers(core.members)
        self._lease = self._new_lease()
        self._hedging = Hedging(core, self._followers, self._lease, self._replicators)
        self._confirming_since = None
        self._tell_all(lead(core))
        self._propose_for(self._requests.take_held(), opening=(no_op(core.term),))

    def _new_lease(self) -> Lease:
        settings = self._core.settings
        lease = Lease(
            (), lease_s=settings.read_lease_ms / 1000, since=self._core.now, contact_s=settings.lease_ms / 1000
        )
        lease.replace(self._core.members, self._core.now)
        if not self._core.settings.lease_reads:
            lease.give_up()
        return lease

    def end(self) -> None:
        """Step down. Writes in the log stay pending until their index commits; pending reads wait for the next
        leader.
        """
        self._to_hand_on.clear()
        self._tell_all(StepDown())
        self._requests.hold_reads()

    def members_replaced(self, before: tuple[NodeId, ...]) -> None:
        """Start replicating to added members and stop for removed ones. `before` is the previous list of peers."""
        core = self._core
        self._hedging.members_replaced()
        for gone in set(before) - set(core.peers):
            self._to_hand_on.pop(gone, None)
            self._replicators[gone].tell(StepDown())
        self._returned = [peer for peer in self._returned if peer in core.peers]
        self._followers.replace(core.members)
        self._lease.replace(core.members, core.now)
        for new in core.peers:
            if new not in before:
                self._replicators[new].tell(lead(core))
                self.show(new)

    # --- requests ----------------------------------------------------------------------------------------------

    @property
    def is_open(self) -> bool:
        """True once an entry of this term is committed. Until then the leader's commit index may be stale (Raft §8)."""
        return self._core.log.commit_index >= self._opened_at

    def serve(self, requests: tuple[ClientRequest, ...]) -> None:
        """Append the writes as one batch. Serve the reads under the lease, or after confirming leadership."""
        if requests:
            self._propose_for(requests, opening=())
        self.serve_reads()

    def _propose_for(self, requests: tuple[ClientRequest, ...], *, opening: tuple[Entry, ...]) -> None:
        entries = list(opening)
        for request in requests:
            match request:
                case Get():
                    self._requests.await_read(request)
                case Put():
                    index = LogIndex(self._core.log.last_index + len(entries) + 1)
                    entries.extend(self._requests.entry_for(request, index))
        if entries:
            self.propose(tuple(entries))

    def propose(self, entries: tuple[Entry, ...]) -> None:
        """Append entries to the leader's log and replicate them in parallel (Raft §5.3; thesis §10.2.1).

        In thrifty mode only enough followers for a majority get them at once; the others get them with their next
        heartbeat. `Hedging` does the same under load, but brings that heartbeat forward.

        An up-to-date follower is sent the entries directly from here, and its replicator only handles retransmission.
        Any other gets them from its replicator. The log store is notified before the replicators, so that a replicator
        that reads the log finds the entries there.
        """
        core = self._core
        after = core.log.last_index
        eager, copies = (self._hedging.receivers(entries), 1) if core.settings.hedges else self._receivers()
        ready = self._ready(eager, after) if is_one_batch(entries, core.settings) else ()
        for peer in ready:
            self._loss.sent(peer, core.now, copies)
            for _ in range(copies):
                core.datagrams.send(append_entries(core, peer, entries))
        core.log.append(entries)
        core.log_store.tell(Append(term=core.term, after=after, entries=entries, report=True))
        core.expect_report(estimated_characters(entries))
        for peer in eager:
            grown = Replicate(
                first=LogIndex(after + 1),
                entries=entries,
                sent=peer in ready,
                is_urgent=self._loss.urgency,
                commit_index=core.log.commit_index,
                at=core.now,
            )
            self._replicators[peer].tell(grown)

    def _receivers(self) -> tuple[tuple[NodeId, ...], int]:
        """Return the followers that get new entries at once, and the copies for each. Packet loss raises both
        numbers.
        """
        eager = self._eager()
        if not self._core.settings.thrifty or not self._loss.is_lossy:
            return eager, 1
        effort = self._loss.effort(self._followers.needed, len(self._lease.in_touch(self._core.now)))
        return (self._followers.enough(effort.followers) if effort.followers > len(eager) else eager), effort.copies

    def _eager(self) -> tuple[NodeId, ...]:
        """Return the followers that get entries at once: all, or in thrifty mode as many as a majority needs.

        Thrifty mode also sends to all until the term's first entry commits, since responsiveness is unknown before
        that, and when too few respond while the lease runs out, since a long-silent follower may be back.
        """
        core = self._core
        if not core.settings.thrifty or core.log.commit_index < self._opened_at:
            return core.peers
        if self._followers.are_too_few and not self._is_fresh(self._lease.confirmed_at(core.now)):
            return core.peers
        return self._followers.enough()

    def _is_fresh(self, confirmed_at: Instant) -> bool:
        """Return True if a confirmation is less than half a lease old, so that the next can arrive before it
        expires.
        """
        core = self._core
        return (core.now - confirmed_at) * 1000 < core.settings.lease_ms / 2

    def _ready(self, peers: tuple[NodeId, ...], index: LogIndex) -> tuple[NodeId, ...]:
        """Return those `peers` whose match index is `index`, with nothing in flight. Empty at the start of a term."""
        return tuple(peer for peer in peers if self._followers.match_index(peer) == index > 0)

    def answer_overdue(self, message: AnswerOverdue) -> None:
        """Handle an overdue reply in thrifty mode: switch to another follower, and rank the silent one last.

        If no follower can replace the silent one, it is retried at once; otherwise with its next heartbeat.
        """
        core = self._core
        if core.role is not Role.LEADER or message.term != core.term or not core.settings.thrifty:
            return
        if self._loss.is_lossy and self._is_fresh(self._lease.contact(message.peer)):
            if core.log.commit_index < core.log.last_index:
                self.show(message.peer)
            return
        before = self._followers.enough()
        if not self._followers.is_silent(message.peer):
            core.audit.info("follower.demoted", peer=message.peer, term=message.term)
            self._followers.fell_silent(message.peer)
        for peer in self._eager():
            is_new = peer not in before and not self._may_skip_reply(peer)
            if peer == message.peer or is_new:
                self.show(peer)

    def _tell_all(self, message: ToReplicator) -> None:
        for peer in self._core.peers:
            self._replicators[peer].tell(message)

    # --- replies of followers ----------------------------------------------------------------------------------

    def accepted(self, message: AppendAccepted) -> None:
        """Handle a successful AppendEntries reply: advance the follower's match index (Raft §5.3)."""
        core = self._core
        if message.match_index > core.log.last_index or message.at > core.now:
            self._drop_impossible(message)
            return
        if not self._answered(message):
            return
        was_taking = self._followers.is_taking(message.src)
        self._followers.accepted(message.src, message.match_index, core.now)
        if was_taking and not self._followers.is_taking(message.src):
            self._returned.append(message.src)
        if message.match_index == 0 and message.at == self._hedged_round[0]:
            return  # the replicator did not send the request
        self._to_hand_on[message.src] = max(message.at, self._to_hand_on.get(message.src, message.at))

    def _answered(self, message: AppendAccepted | AppendRejected) -> bool:
        """Mark the follower as responsive. Return False if its disk id changed, which voids the reply."""
        if self._followers.is_silent(message.src):
            self._returned.append(message.src)
        self._loss.answered(message.src, message.at, self._core.now)
        is_same = self._confirmed(message)
        self._followers.answered(message.src)
        return is_same

    def _confirmed(self, message: Reply) -> bool:
        """Count a follower's reply towards the lease. If its disk id changed, restart replication and return False.

        A follower that has not passed the disk identity check (`disk_identity`) does not extend the lease, because
        elections do not need its vote.
        """
        is_other = self._followers.met(message.src, message.disk, introduced=message.introduced)
        if message.introduced:
            self._lease.confirm(message.src, message.at)
        if is_other:
            self._core.audit.info("follower.replaced", peer=message.src, term=self._core.term)
            self._restart_replication(message.src)
        return not is_other

    def _restart_replication(self, peer: NodeId) -> None:
        """Restart the search for the point where `peer`'s log matches, as at the start of a term (Raft §5.3)."""
        self._to_hand_on.pop(peer, None)
        self._hedging.forget(peer)
        self._replicators[peer].tell(lead(self._core))
        self.show(peer)

    def hand_on(self) -> None:
        """Forward the new match indexes to the replicators. Runs after the commit, so that pacing never delays it."""
        for peer, sent_at in self._to_hand_on.items():
            match_index = self._followers.match_index(peer)
            acknowledged = Acknowledged(
                match_index=match_index,
                match_term=self._core.log.terms.term_at(match_index),
                commit_index=self._core.log.commit_index,
                sent_at=sent_at,
                at=self._core.now,
            )
            self._replicators[peer].tell(acknowledged)
        self._to_hand_on.clear()
        self._resume_returned()

    def _resume_returned(self) -> None:
        """Send missing entries at once to the followers that respond again and are needed for a majority.

        If the lease is running out, also send a heartbeat to the needed followers that are still silent.
        """
        returned, self._returned = self._returned, []
        if not returned or self._core.role is not Role.LEADER:
            return
        runs_out = not self._is_fresh(self._lease.confirmed_at(self._core.now))
        for peer in self._eager():
            lacks = peer in returned and self._followers.match_index(peer) < self._core.log.last_index
            if lacks or (runs_out and self._followers.is_silent(peer)):
                self.show(peer)

    def rejected(self, message: AppendRejected) -> None:
        """Handle a failed consistency check: move the follower's next index back using its hint (Raft §5.3, end)."""
        core = self._core
        if message.prev_log_index == 0 or message.prev_log_index > core.log.last_index or message.at > core.now:
            self._drop_impossible(message)
            return
        if not self._answered(message):
            return
        if self._followers.has_lost(message.src, message.prev_log_index, message.at):
            self._repair(message)
            return
        next_prev = core.log.terms.agreement_before(
            message.prev_log_index, message.conflict_index, message.conflict_term
        )
        rejected = Rejected(
            prev_log_index=message.prev_log_index,
            next_prev_index=next_prev,
            next_prev_term=core.log.terms.term_at(next_prev),
            sent_at=message.at,
            at=core.now,
        )
        self._replicators[message.src].tell(rejected)

    def _repair(self, message: AppendRejected) -> None:
        """Reset the progress of a follower that lost acknowledged entries, which Raft assumes never happens
        (Figure 2).
        """
        peer, match_index = message.src, self._followers.match_index(message.src)
        self._core.audit.error("follower.lost_entries", peer=peer, term=self._core.term, match_index=match_index)
        self._followers.forget(peer)
        self._restart_replication(peer)

    def part_taken(self, message: SnapshotReply) -> None:
        """Handle a reply to InstallSnapshot, which names the next offset that the follower expects (Raft §7).

        The follower can store no entries meanwhile, so other followers are used for the majority.
        """
        core = self._core
        if message.last_included_index > core.log.commit_index or message.at > core.now:
            self._drop_impossible(message)
        elif self._confirmed(message):
            self._followers.takes_snapshot(message.src, message.last_included_index)
            taken = ChunkTaken(
                last_included_index=message.last_included_index,
                offset=message.offset,
                sent_at=message.at,
                at=core.now,
            )
            self._replicators[message.src].tell(taken)

    def heard(self, peer: NodeId) -> None:
        """Notify the replicator that `peer` is reachable, because it sent a message other than a reply."""
        self._replicators[peer].tell(Heard(at=self._core.now))

    def _drop_impossible(self, message: Reply) -> None:
        self._core.audit.warning(
            "message.impossible", type=message.type, peer=message.src, reason="it answers what was never sent"
        )

    def committable(self) -> LogIndex:
        """Return the highest index that may be committed now (Raft §5.4.2).

        Only an entry of the current term is committed by counting replicas; earlier entries commit with it. The
        leader's own log counts only as far as it is durable.
        """
        log = self._core.log
        stored = self._followers.stored_by_majority(log.durable_index)
        if stored > log.commit_index and log.terms.term_at(stored) == self._core.term:
            return stored
        return log.commit_index

    # --- leases and reads --------------------------------------------------------------------------------------

    def serve_reads(self) -> None:
        """Serve the reads for which leadership is confirmed, and start a heartbeat round for the rest (Raft §8).

        No read is served before an entry of this term has committed, because the commit index may be stale until then.
        One round is in flight at a time. Reads that arrive meanwhile share the next one.
        """
        core = self._core
        if not self._requests.has_reads() or core.log.commit_index < self._opened_at:
            return
        confirmed_at = core.now if self._lease.holds(core.now) else self._lease.confirmed_at(core.now)
        self._requests.serve_reads(confirmed_at)
        if self._confirming_since is not None and confirmed_at >= self._confirming_since:
            self._confirming_since = None
        if self._requests.has_reads() and self._confirming_since is None:
            self._confirming_since = core.now
            if core.settings.hedges:
                self._begin_hedged_round()
            else:
                self._tell_all(heartbeat(core))

    def _begin_hedged_round(self) -> None:
        """Ask the preferred followers directly to confirm this leader, and the others with a heartbeat.

        The direct request validates no entries, so a new commit index still needs a heartbeat. If the request is lost,
        the heartbeats complete the round.
        """
        core = self._core
        has_committed = core.log.commit_index > self._hedged_round[1]
        self._hedged_round = (core.now, core.log.commit_index)
        preferred = self._hedging.preferred()
        for peer in preferred:
            core.datagrams.send(confirmation_request(core, peer))
        send_heartbeat = self._hedging.defer if self._hedging.note_request() else self.show
        for peer in core.peers:
            if has_committed or peer not in preferred:
                send_heartbeat(peer)

    def heartbeat_due(self, message: HeartbeatDue) -> None:
        """Send the follower a heartbeat with the current commit index (Raft §5.2)."""
        if self._core.role is Role.LEADER and message.term == self._core.term:
            self.show(message.peer, quiet=self._may_skip_reply(message.peer))

    def _may_skip_reply(self, peer: NodeId) -> bool:
        """Return True if `peer` need not reply to a heartbeat: no majority needs it, or it recently confirmed the whole
        log.

        A learner always replies, because only that shows whether it keeps up. Without leases, every follower replies
        while reads wait, in case their round was lost.
        """
        if not self._core.settings.lease_reads and self._requests.has_reads():
            return False
        if peer in self._core.members.voteless:
            return False
        if peer not in self._eager():
            return True
        has_all = self._followers.match_index(peer) == self._core.log.last_index
        return bool(self._core.settings.thrifty) and has_all and self._is_fresh(self._lease.confirmed_by(peer))

    def show(self, peer: NodeId, *, quiet: bool = False) -> None:
        """Send `peer` a heartbeat now, with any entries that it lacks. With `quiet`, no reply is requested."""
        if self._core.settings.hedges and self._hedging.flush(peer):
            return  # the deferred entries serve as the heartbeat
        self._replicators[peer].tell(heartbeat(self._core, quiet=quiet))

    def known(self) -> tuple[Followers, Lease]:
        """Return the follower progress and the lease of the current term."""
        return self._followers, self._lease

    def has_lost_majority(self) -> bool:
        """Return True if no majority replied within the minimum election timeout (check-quorum, thesis §6.2).

        Otherwise restart the election timer from the last contact with a majority.
        """
        core = self._core
        contact = self._lease.last_contact(core.now)
        if core.now >= contact + core.settings.election_timeout_min_ms / 1000:
            return True
        core.restart_election_timer(contact)
        return False
