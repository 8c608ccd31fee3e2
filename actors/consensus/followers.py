"""The leader's view of its followers: the match index of each, and which of them are responsive."""

from typing import Final

from actors.consensus.members import Members
from actors.consensus.quorum import majority_value
from messages.ids import NOBODY, Instant, LogIndex, NodeId

_NEVER: Final = Instant(-1e18)


class Followers:
    """Tracks each follower's match index (Raft Figure 2) and responsiveness, for one term of leadership.

    Responsive followers are preferred in the order of their first replies, which reflects their speed. A silent
    follower is skipped while enough others respond. When it responds again it goes to the end of the order, because
    switching back would cost messages for no gain. A follower that is receiving a snapshot responds, but can store no
    entries until the snapshot is complete. *Strangers* (replicas that have not passed the disk identity check) and
    learners receive the log but count towards no majority.
    """

    def __init__(
        self, members: Members | tuple[NodeId, ...] | None = None, *, peers: tuple[NodeId, ...] | None = None
    ) -> None:
        """Takes either `members`, or the `peers` of a cluster in which every node votes (also by position)."""
        given = peers if members is None else members
        if given is None or (members is not None and peers is not None):
            raise TypeError("Followers takes either `members` or `peers`")
        members = given if isinstance(given, Members) else Members(NOBODY, tuple(given))
        peers = members.peers
        self._count(members)
        self._match: Final = dict.fromkeys(peers, LogIndex(0))
        self._stored: Final = dict.fromkeys(members.voting_peers, LogIndex(0))
        """The match index of each voter, for computing the commit index.

        It advances only once the voter has passed the disk identity check.
        """
        self._matched_at: Final = dict.fromkeys(peers, _NEVER)
        """The time at which each follower's match index last advanced."""
        self._disks: Final[dict[NodeId, str]] = {}
        self._strangers: Final[list[NodeId]] = [peer for peer in peers if peer in members.voteless]
        self._answering: Final[list[NodeId]] = []
        self._silent: Final[list[NodeId]] = []
        """The followers with an overdue reply, most recent first."""
        self._taking: Final[dict[NodeId, LogIndex]] = {}
        """The followers that are receiving a snapshot, with its last included index."""

    def _count(self, members: Members) -> None:
        self._peers, self._voteless, self._leader_votes = members.peers, members.voteless, members.is_voter
        self.needed = members.majority - members.is_voter
        """Number of followers needed for a majority, not counting the leader."""

    def replace(self, members: Members) -> None:
        """Apply a membership change: new members start at match index 0, and removed members are forgotten."""
        for gone in set(self._peers) - set(members.peers):
            self._leaves(gone)
        self._count(members)
        for peer in members.peers:
            if peer not in self._match:
                self.forget(peer)
            if peer not in members.voteless:
                self._stored.setdefault(peer, LogIndex(0))
            elif peer not in self._strangers:
                self._strangers.append(peer)

    def _leaves(self, peer: NodeId) -> None:
        for known in (self._match, self._stored, self._matched_at, self._disks, self._taking):
            known.pop(peer, None)
        for listed in (self._strangers, self._answering, self._silent):
            if peer in listed:
                listed.remove(peer)

    def met(self, peer: NodeId, disk: str, *, introduced: bool) -> bool:
        """Record the disk id in a reply from `peer`. If it changed, reset the match index and return True.

        `introduced` is True if the peer has passed the disk identity check. If not, or if it is a learner, it counts
        towards no majority.
        """
        introduced = introduced and peer not in self._voteless
        if introduced and peer in self._strangers:
            self._strangers.remove(peer)
        elif not introduced and peer not in self._strangers:
            self._strangers.append(peer)
        is_other = self._disks.setdefault(peer, disk) != disk
        if is_other:
            self._disks[peer] = disk
            self.forget(peer)
        return is_other

    def forget(self, peer: NodeId) -> None:
        """Reset the match index of `peer` to 0, so that its log no longer counts towards a majority."""
        self._match[peer] = LogIndex(0)
        if peer not in self._voteless:
            self._stored[peer] = LogIndex(0)
        self._matched_at[peer] = _NEVER
        self._taking.pop(peer, None)

    def has_lost(self, peer: NodeId, index: LogIndex, sent_at: Instant) -> bool:
        """Return True if a rejected AppendEntries shows that `peer` has lost entries that it had acknowledged.

        `index` is the request's prevLogIndex and `sent_at` its send time. A request sent after the acknowledgement
        arrived cannot have overtaken those entries, and within a term no other server makes a follower drop its
        leader's entries (Raft §5.3). So an older copy of the disk was restored, or a volatile replica restarted.
        """
        return index <= self._match[peer] and sent_at > self._matched_at[peer]

    def match_index(self, peer: NodeId) -> LogIndex:
        """Return the highest log index known to be replicated on `peer` (matchIndex, Raft Figure 2)."""
        return self._match[peer]

    def accepted(self, peer: NodeId, match_index: LogIndex, at: Instant = _NEVER) -> None:
        """Record that `peer` acknowledged `match_index` at time `at`. Replies may be reordered; the highest counts."""
        if match_index > self._match[peer]:
            self._match[peer], self._matched_at[peer] = match_index, at
        if peer not in self._strangers:
            self._stored[peer] = self._match[peer]
        if self.is_taking(peer) and self._match[peer] >= self._taking[peer]:
            del self._taking[peer]
            self.answered(peer)

    def up_to_date(self, last_index: LogIndex) -> tuple[NodeId, ...]:
        """Return the responsive followers whose match index is `last_index`, fastest first."""
        return tuple(peer for peer in self._answering if self._match[peer] == last_index)

    def stored_by_majority(self, own_index: LogIndex) -> LogIndex:
        """Return the highest index stored on a majority; `own_index` is the leader's durable index (Raft §5.3)."""
        if not self._leader_votes:
            return majority_value(self._stored.values())
        return majority_value((own_index, *self._stored.values()))

    def answered(self, peer: NodeId) -> None:
        """Mark `peer` as responsive."""
        if peer in self._silent:
            self._silent.remove(peer)
        if peer in self._strangers:
            self._forget_order(peer)
        elif peer not in self._answering and peer not in self._taking:
            self._answering.append(peer)

    def is_silent(self, peer: NodeId) -> bool:
        """Return True if a reply from `peer` is overdue."""
        return peer in self._silent

    def fell_silent(self, peer: NodeId) -> None:
        """Mark `peer` as silent, because its reply is overdue."""
        if peer not in self._silent:
            self._silent.insert(0, peer)
        self._forget_order(peer)

    def is_taking(self, peer: NodeId) -> bool:
        """Return True if `peer` is receiving a snapshot."""
        return peer in self._taking

    def takes_snapshot(self, peer: NodeId, last_included: LogIndex) -> None:
        """Record that `peer` is receiving a snapshot and can store no entries until it matches `last_included`."""
        if last_included > self._match[peer]:
            self._taking[peer] = last_included
            self._forget_order(peer)
        self.answered(peer)

    def _forget_order(self, peer: NodeId) -> None:
        if peer in self._answering:
            self._answering.remove(peer)

    def enough(self, count: int | None = None) -> tuple[NodeId, ...]:
        """Return the `count` best followers to send entries to; by default, as many as a majority needs.

        Responsive followers come first, then those not heard from yet, then silent ones (most recent first: they may
        only have lost a datagram). Followers that are receiving a snapshot come last, as they can store nothing.
        """
        known = (*self._answering, *self._taking, *self._silent, *self._strangers)
        unheard = (peer for peer in self._peers if peer not in known)
        last = (*(peer for peer in self._silent if peer not in self._taking), *self._taking)
        return (*self._answering, *unheard, *(peer for peer in last if peer not in self._strangers))[
            : count or self.needed
        ]

    @property
    def are_too_few(self) -> bool:
        """True if the leader and the followers that are responsive and may vote do not form a majority."""
        away = sum(peer in self._silent or peer in self._strangers for peer in self._peers)
        return len(self._peers) - away < self.needed
