"""What a leader knows of its followers: how far each one's log agrees, and which of them answer."""

from typing import Final

from actors.consensus.members import Members
from actors.consensus.quorum import majority_value
from messages.ids import NOBODY, Instant, LogIndex, NodeId

_NEVER: Final = Instant(-1e18)


class Followers:
    """Owns the match index of each peer (Raft Figure 2), and who answers; one for each term that is led.

    Those that answer are preferred in the order in which they answered first, which is that of their speed. One that
    falls silent is left out, as long as enough others answer; and when it answers again, it comes behind all others
    that do: going back to it at once would cost messages, and bring nothing. One that takes a snapshot answers, and can
    store no entries until it has it. Strangers, whose disks are not known to enough others, have logs, and count for no
    majority; nor do learners.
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
        """The same, as far as it counts."""
        self._matched_at: Final = dict.fromkeys(peers, _NEVER)
        """When this leader heard last that a peer agrees further than before."""
        self._disks: Final[dict[NodeId, str]] = {}
        self._strangers: Final[list[NodeId]] = [peer for peer in peers if peer in members.voteless]
        self._answering: Final[list[NodeId]] = []
        self._silent: Final[list[NodeId]] = []
        """The one that fell silent last comes first."""
        self._taking: Final[dict[NodeId, LogIndex]] = {}
        """Who takes a snapshot, and up to where that goes."""

    def _count(self, members: Members) -> None:
        self._peers, self._voteless, self._leader_votes = members.peers, members.voteless, members.is_voter
        self.needed = members.majority - members.is_voter
        """So many make a majority, with the leader if it votes."""

    def replace(self, members: Members) -> None:
        """These are the members from now on; of who comes nothing is known, and who goes counts for nothing."""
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
        """`peer` says what disk it has; whether that is another one than before: then nothing is known of its log.

        One that has no vote is as one that was not introduced.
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
        """Nothing is known of `peer`'s log any more, and nothing of it counts."""
        self._match[peer] = LogIndex(0)
        if peer not in self._voteless:
            self._stored[peer] = LogIndex(0)
        self._matched_at[peer] = _NEVER
        self._taking.pop(peer, None)

    def has_lost(self, peer: NodeId, index: LogIndex, sent_at: Instant) -> bool:
        """Whether `peer`, which rejects what was sent behind `index` at `sent_at`, had agreed up to there before.

        What was sent after this leader had heard so cannot have overtaken the entries themselves. So they are gone: an
        older copy of the disk was put back, or a replica without a disk started again. In one term nobody else makes a
        follower drop what its leader has (Raft §5.3).
        """
        return index <= self._match[peer] and sent_at > self._matched_at[peer]

    def match_index(self, peer: NodeId) -> LogIndex:
        """Up to where `peer`'s log is known to agree."""
        return self._match[peer]

    def accepted(self, peer: NodeId, match_index: LogIndex, at: Instant = _NEVER) -> None:
        """`peer` agrees up to `match_index`, as is heard `at`; answers may come in any order, and the best counts."""
        if match_index > self._match[peer]:
            self._match[peer], self._matched_at[peer] = match_index, at
        if peer not in self._strangers:
            self._stored[peer] = self._match[peer]
        if self.is_taking(peer) and self._match[peer] >= self._taking[peer]:
            del self._taking[peer]
            self.answered(peer)

    def up_to_date(self, last_index: LogIndex) -> tuple[NodeId, ...]:
        """Those that answer, and have all up to `last_index`; the quickest first."""
        return tuple(peer for peer in self._answering if self._match[peer] == last_index)

    def stored_by_majority(self, own_index: LogIndex) -> LogIndex:
        """The highest index that a majority stores, given how far the leader's own log is durable (Raft §5.3)."""
        if not self._leader_votes:
            return majority_value(self._stored.values())
        return majority_value((own_index, *self._stored.values()))

    def answered(self, peer: NodeId) -> None:
        """`peer` is not silent."""
        if peer in self._silent:
            self._silent.remove(peer)
        if peer in self._strangers:
            self._forget_order(peer)
        elif peer not in self._answering and peer not in self._taking:
            self._answering.append(peer)

    def is_silent(self, peer: NodeId) -> bool:
        """Whether an answer of `peer` is overdue."""
        return peer in self._silent

    def fell_silent(self, peer: NodeId) -> None:
        """An answer of `peer` is overdue."""
        if peer not in self._silent:
            self._silent.insert(0, peer)
        self._forget_order(peer)

    def is_taking(self, peer: NodeId) -> bool:
        """Whether `peer` takes a snapshot."""
        return peer in self._taking

    def takes_snapshot(self, peer: NodeId, last_included: LogIndex) -> None:
        """`peer` answers, but takes no entries until it agrees up to `last_included`; it may do so by now."""
        if last_included > self._match[peer]:
            self._taking[peer] = last_included
            self._forget_order(peer)
        self.answered(peer)

    def _forget_order(self, peer: NodeId) -> None:
        if peer in self._answering:
            self._answering.remove(peer)

    def enough(self, count: int | None = None) -> tuple[NodeId, ...]:
        """So many, or as make a majority with the leader, of those that answer, as far as there are any.

        Of the silent ones, those that fell silent last come first: they may only have lost a datagram. Those that take
        a snapshot come last: they certainly store nothing.
        """
        known = (*self._answering, *self._taking, *self._silent, *self._strangers)
        unheard = (peer for peer in self._peers if peer not in known)
        last = (*(peer for peer in self._silent if peer not in self._taking), *self._taking)
        return (*self._answering, *unheard, *(peer for peer in last if peer not in self._strangers))[
            : count or self.needed
        ]

    @property
    def are_too_few(self) -> bool:
        """Whether so many are silent, or strangers, that the others are no majority with the leader."""
        away = sum(peer in self._silent or peer in self._strangers for peer in self._peers)
        return len(self._peers) - away < self.needed
