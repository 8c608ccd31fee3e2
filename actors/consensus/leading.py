"""The rules for leaders in Raft's Figure 2: log replication and commitment (Raft §5.3, §5.4.2)."""

from collections.abc import Mapping
from typing import Final

from actors.consensus.core import Core
from actors.consensus.followers import Followers
from actors.consensus.leader_messages import ToReplicator, lead
from actors.consensus.policies import replication_policy
from actors.consensus.read_index import ReadIndex, new_lease
from actors.consensus.requests import Requests
from messages.address import Address
from messages.entry import Entry, no_op
from messages.ids import LogIndex, NodeId
from messages.log_store import Append
from messages.replicator import ChunkAcknowledged, PeerReachable, Rejected, StepDown
from messages.wire import AppendAccepted, AppendRejected, ClientRequest, ReadRequest, SnapshotReply

Reply = AppendAccepted | AppendRejected | SnapshotReply
"""The replies that a follower sends to its leader."""


class Leading:
    """Appends entries, counts the followers' replies and decides what is committed.

    `followers` holds matchIndex. Each follower's `Replicator` actor holds its nextIndex and sends AppendEntries.
    `policy` decides only when a follower is sent something; assume that all are sent every entry at once.
    """

    def __init__(self, core: Core, requests: Requests, replicators: Mapping[NodeId, Address[ToReplicator]]) -> None:
        if not set(replicators) >= set(core.peers):
            raise AssertionError("a peer has no replicator")
        self._core: Final = core
        self._requests: Final = requests
        self._replicators: Final = replicators
        self.policy: Final = replication_policy(core, requests, replicators)
        self._reset()

    def _reset(self) -> None:
        """Reinitialize the volatile state on leaders (Figure 2, "State")."""
        self.elected_at = self._core.now
        self.followers = Followers(self._core.members)
        self.lease = new_lease(self._core)
        self.reads = ReadIndex(self._core, self._requests, self.lease, self.policy)
        self.policy.begin(self.followers, self.lease)

    def begin(self) -> None:
        """Become leader, and append a no-op entry, whose commit also commits all earlier entries (Raft §5.4.2, §8)."""
        core = self._core
        core.become_leader()
        core.restart_election_timer(core.now)
        self._reset()
        self._tell_replicators(lead(core))
        self.serve(self._requests.take_held(), opening=(no_op(core.term),))

    def end(self) -> None:
        """Step down. Writes stay pending until their index commits; reads wait for the next leader."""
        self.policy.end()
        self._tell_replicators(StepDown())
        self._requests.hold_reads()

    def _tell_replicators(self, message: ToReplicator) -> None:
        for peer in self._core.peers:
            self._replicators[peer].tell(message)

    # --- Figure 2, "Rules for Servers: Leaders" ----------------------------------------------------------------

    def serve(self, requests: tuple[ClientRequest, ...], *, opening: tuple[Entry, ...] = ()) -> None:
        """Append an entry for each client's write, after the entries `opening`. Reads need no entry."""
        entries = list(opening)
        for request in requests:
            if isinstance(request, ReadRequest):
                self.reads.add(request)
            else:
                index = LogIndex(self._core.log.last_index + len(entries) + 1)
                entries.extend(self._requests.entry_for(request, index))
        if entries:
            self.propose(tuple(entries))

    def propose(self, entries: tuple[Entry, ...]) -> None:
        """Append entries to the leader's log, and have the replicators send them while the disk writes (Raft §5.3)."""
        core = self._core
        after = core.log.last_index
        to_replicators = self.policy.replicate(entries)
        core.log.append(entries)
        core.log_store.tell(Append(term=core.term, after=after, entries=entries, report=True))
        core.disk.write_started(core.now, entries)
        for peer, replicate in to_replicators:  # after the log store, from which a replicator may read the entries
            self._replicators[peer].tell(replicate)

    def handle_accepted(self, message: AppendAccepted) -> None:
        """If AppendEntries succeeded, update the follower's matchIndex, and have its replicator update nextIndex."""
        core = self._core
        if message.match_index > core.log.last_index or message.at > core.now:
            self._drop_impossible(message)
        elif self._note_reply(message):
            self.lease.has_stored_term.add(message.src)
            self.followers.accepted(message.src, message.match_index, core.now)
            self.policy.acknowledge(message)

    def handle_rejected(self, message: AppendRejected) -> None:
        """If AppendEntries failed the consistency check, have the replicator lower nextIndex and retry (Raft §5.3)."""
        core, terms = self._core, self._core.log.terms
        if message.prev_log_index == 0 or message.prev_log_index > core.log.last_index or message.at > core.now:
            self._drop_impossible(message)
        elif self._note_reply(message) and not self._restart_if_entries_lost(message):
            next_prev = terms.agreement_before(message.prev_log_index, message.conflict_index, message.conflict_term)
            if core.settings.figure_2:  # it ignores the follower's hint
                next_prev = LogIndex(message.prev_log_index - 1)
            rejected = Rejected(
                prev_log_index=message.prev_log_index,
                next_prev_index=next_prev,
                next_prev_term=terms.term_at(next_prev),
                sent_at=message.at,
                at=core.now,
            )
            self._replicators[message.src].tell(rejected)

    def committable(self) -> LogIndex:
        """Return the new commitIndex: the highest index on a majority, if its entry is of this term (Raft §5.4.2).

        An entry of an earlier term could still be overwritten although a majority has it (Figure 8), so it commits only
        together with a later entry. The leader's own log counts only as far as it is durable.
        """
        log = self._core.log
        stored = self.followers.stored_by_majority(log.durable_index)
        if stored > log.commit_index and log.terms.term_at(stored) == self._core.term:
            return stored
        return log.commit_index

    # --- beyond Figure 2: snapshots, membership changes, and followers that lost their disk --------------------

    def handle_snapshot_reply(self, message: SnapshotReply) -> None:
        """Pass on a reply to InstallSnapshot, which names the next offset that the follower expects (Raft §7)."""
        core, index = self._core, message.last_included_index
        if index > core.log.commit_index or message.at > core.now:
            self._drop_impossible(message)
        elif self._note_reply(message):
            self.policy.ranking.receives_snapshot(message.src, index)
            taken = ChunkAcknowledged(last_included_index=index, offset=message.offset, sent_at=message.at, at=core.now)
            self._replicators[message.src].tell(taken)

    def heard(self, peer: NodeId) -> None:
        """Notify the replicator that `peer` is reachable, because it sent a message other than a reply."""
        self._replicators[peer].tell(PeerReachable(at=self._core.now))

    def members_replaced(self, before: tuple[NodeId, ...]) -> None:
        """Start replicating to added members and stop for removed ones. `before` is the previous list of peers."""
        core = self._core
        removed = set(before) - set(core.peers)
        self.policy.members_replaced(removed)
        for peer in removed:
            self._replicators[peer].tell(StepDown())
        self.followers.replace(core.members)
        self.lease.replace(core.members, core.now)
        for peer in core.peers:
            if peer not in before:
                self.policy.restart(peer)

    def _note_reply(self, message: Reply) -> bool:
        """Record that the follower recognizes this leader. If its disk was replaced, start over and return False."""
        is_new_disk = self.followers.note_disk(message.src, message.disk, introduced=message.introduced)
        if message.introduced:  # otherwise it has no vote (`disk_identity`), and so cannot extend the lease
            self.lease.confirm(message.src, message.at)
        if is_new_disk:
            self._core.audit.info("follower.replaced", peer=message.src, term=self._core.term)
            self.policy.restart(message.src)
        if not isinstance(message, SnapshotReply):
            self.policy.note_reply(message)
        return not is_new_disk

    def _restart_if_entries_lost(self, message: AppendRejected) -> bool:
        """Start over and return True if the follower lost acknowledged entries, which Raft assumes never happens."""
        peer, match_index = message.src, self.followers.match_index(message.src)
        if not self.followers.has_lost(peer, message.prev_log_index, message.at):
            return False
        self._core.audit.error("follower.lost_entries", peer=peer, term=self._core.term, match_index=match_index)
        self.followers.forget(peer)
        self.policy.restart(peer)
        return True

    def _drop_impossible(self, message: Reply) -> None:
        self._core.drop_impossible(message, "it answers what was never sent")
