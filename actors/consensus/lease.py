"""Who confirmed this leader when: the basis of lease reads, ReadIndex and check-quorum."""

from collections.abc import Iterable
from typing import Final

from actors.consensus.members import Members
from actors.consensus.quorum import majority_value
from messages.ids import Instant, NodeId

_NEVER: Final = Instant(-1e18)


class Lease:
    """The latest instant, on the leader's own clock, at which each peer is known to have followed this leader.

    An AppendEntries carries the instant `at` of its sending, and the answer echoes it. The peer followed this leader
    when it answered, which was after `at`: so nobody can have been elected without it by `at` (Raft §8), nor, since
    it refuses votes for the least election timeout after hearing a leader, within the lease after `at` (thesis §6.4.1).
    Only the second claim depends on the rate of the clock: it fails if the clock stops while the leader is paused.
    """

    def __init__(self, peers: Iterable[NodeId], *, lease_s: float, since: Instant) -> None:
        self._lease_s: Final = lease_s
        self._since = since
        self._is_given_up = False
        self._leader_votes = True
        self._confirmed = dict.fromkeys(peers, _NEVER)
        self._here_since = dict.fromkeys(self._confirmed, since)
        self._learners: dict[NodeId, Instant] = {}
        """Without them, somebody else could be elected; but it is known when they have followed."""

    def replace(self, members: Members, now: Instant) -> None:
        """These belong to the cluster from `now` on; who comes has confirmed nothing yet, and has time to do so."""
        known = self._learners | self._confirmed
        self._since = now
        self._leader_votes = members.is_voter
        self._confirmed = {peer: known.get(peer, _NEVER) for peer in members.voting_peers}
        self._learners = {peer: known.get(peer, _NEVER) for peer in members.peers if peer not in self._confirmed}
        self._here_since = {peer: self._here_since.get(peer, now) for peer in members.peers}

    def confirm(self, peer: NodeId, sent_at: Instant) -> None:
        """Note an answer of `peer` to what was sent at `sent_at`; answers may come in any order."""
        known = self._confirmed if peer in self._confirmed else self._learners
        known[peer] = max(known[peer], sent_at)

    def give_up(self) -> None:
        """Disable the lease for this term: leadership is being transferred (thesis §3.10), or lease reads are off."""
        self._is_given_up = True

    def confirmed_by(self, peer: NodeId) -> Instant:
        """When `peer` is known to have followed last."""
        return self._confirmed[peer] if peer in self._confirmed else self._learners[peer]

    def confirmed_at(self, now: Instant) -> Instant:
        """The latest instant by which a majority, this leader included, is known to have followed."""
        if not self._leader_votes:
            return majority_value(self._confirmed.values())
        return majority_value((now, *self._confirmed.values()))

    def holds(self, now: Instant) -> bool:
        """Whether nobody else can have been elected by `now`."""
        if self._is_given_up:
            return False
        return now - self.confirmed_at(now) < self._lease_s

    def in_touch(self, now: Instant) -> tuple[NodeId, ...]:
        """The peers that vote, and have followed lately."""
        return tuple(peer for peer in self._confirmed if now - self.contact(peer) < self._lease_s)

    def contact(self, peer: NodeId) -> Instant:
        """`confirmed_by`, but no earlier than the election, or since when `peer` belongs to the cluster."""
        return max(self._here_since[peer], self.confirmed_by(peer))

    def last_contact(self, now: Instant) -> Instant:
        """`confirmed_at`, but no earlier than the election, which was a majority's confirmation too."""
        return max(self._since, self.confirmed_at(now))
