"""The leader's matchIndex for each follower, and the highest index that a majority has stored (Raft §5.3)."""

from typing import Final

from actors.consensus.members import Members
from actors.consensus.quorum import majority_value
from messages.ids import NEVER, NOBODY, Instant, LogIndex, NodeId


class Followers:
    """Tracks each follower's match index for one term. It starts at 0, and grows with each acknowledgement."""

    def __init__(
        self, members: Members | tuple[NodeId, ...] | None = None, *, peers: tuple[NodeId, ...] | None = None
    ) -> None:
        """Takes either `members`, or the `peers` of a cluster in which every node votes (also by position)."""
        given = peers if members is None else members
        if given is None or (members is not None and peers is not None):
            raise TypeError("Followers takes either `members` or `peers`")
        self._match: Final[dict[NodeId, LogIndex]] = {}
        self._matched_at: Final[dict[NodeId, Instant]] = {}
        self._stored: Final[dict[NodeId, LogIndex]] = {}
        """The match index of each voter, as far as it counts towards a majority."""
        self._disks: Final[dict[NodeId, str]] = {}
        self.uncounted: Final[set[NodeId]] = set()
        """The followers that count towards no majority: learners, and those whose disk ID is not registered yet."""
        self.replace(given if isinstance(given, Members) else Members(NOBODY, tuple(given)))

    def match_index(self, peer: NodeId) -> LogIndex:
        """Return the highest log index known to be replicated on `peer`."""
        return self._match[peer]

    def accepted(self, peer: NodeId, match_index: LogIndex, at: Instant = NEVER) -> None:
        """Record that `peer` acknowledged `match_index` at time `at`. Replies may be reordered; the highest counts."""
        if match_index > self._match[peer]:
            self._match[peer], self._matched_at[peer] = match_index, at
        if peer not in self.uncounted:
            self._stored[peer] = self._match[peer]

    def stored_by_majority(self, own_index: LogIndex) -> LogIndex:
        """Return the highest index stored on a majority; `own_index` is the leader's durable index (Raft §5.3)."""
        if not self._leader_votes:
            return majority_value(self._stored.values())
        return majority_value((own_index, *self._stored.values()))

    # --- beyond Figure 2: membership changes, and followers that lost their disk -------------------------------

    def replace(self, members: Members) -> None:
        """Switch to `members`: new ones start at match index 0, and removed ones are forgotten."""
        self._voteless, self._leader_votes = members.voteless, members.is_voter
        self.needed = members.majority - members.is_voter
        """Number of followers needed for a majority, not counting the leader."""
        for removed in set(self._match) - set(members.peers):
            for known in (self._match, self._stored, self._matched_at, self._disks):
                known.pop(removed, None)
            self.uncounted.discard(removed)
        for peer in members.peers:
            if peer not in self._match:
                self.forget(peer)
            if peer in members.voteless:
                self.uncounted.add(peer)
            else:
                self._stored.setdefault(peer, LogIndex(0))

    def note_disk(self, peer: NodeId, disk: str, *, introduced: bool) -> bool:
        """Record the disk ID of `peer`, and whether it is registered. If it changed, forget the log and return True."""
        if introduced and peer not in self._voteless:
            self.uncounted.discard(peer)
        else:
            self.uncounted.add(peer)
        is_new_disk = self._disks.setdefault(peer, disk) != disk
        if is_new_disk:
            self._disks[peer] = disk
            self.forget(peer)
        return is_new_disk

    def forget(self, peer: NodeId) -> None:
        """Reset the match index of `peer` to 0, so that its log no longer counts towards a majority."""
        self._match[peer], self._matched_at[peer] = LogIndex(0), NEVER
        if peer not in self._voteless:
            self._stored[peer] = LogIndex(0)

    def has_lost(self, peer: NodeId, index: LogIndex, sent_at: Instant) -> bool:
        """Return True if rejecting prevLogIndex `index` shows that `peer` lost entries that it had acknowledged.

        A request sent after the acknowledgement arrived cannot have overtaken them, and within a term no other server
        deletes them (Raft §5.3). So an older copy of the disk was restored, or a volatile replica restarted.
        """
        return index <= self._match[peer] and sent_at > self._matched_at[peer]
