"""Hedged replication: under load, the followers that no majority needs get entries and heartbeats in batches."""

from collections.abc import Mapping
from typing import Final

from actors.consensus.core import Core
from actors.consensus.followers import Followers
from actors.consensus.lease import Lease
from messages.address import Address
from messages.entry import Entry
from messages.ids import Instant, LogIndex, NodeId
from messages.replicator import Replicate, ScheduleHeartbeat


class Hedging:
    """Chooses the followers that get each entry and read confirmation at once, and defers the others, for one term.

    The *preferred* followers are the most advanced voters, as many as a majority needs. Any other follower is sent
    one AppendEntries per `hedge_ms`, with all entries since the previous one. So a slow or dead preferred follower
    delays a request by at most that interval, and is then overtaken. Requests that are more than half an interval apart
    go to all followers at once.

    This decides only when messages are sent. Commits and reads still count the replies of all followers.
    """

    def __init__(
        self,
        core: Core,
        followers: Followers,
        lease: Lease,
        replicators: Mapping[NodeId, Address[Replicate | ScheduleHeartbeat]],
    ) -> None:
        self._core: Final = core
        self._followers: Final = followers
        self._lease: Final = lease
        self._replicators: Final = replicators
        self._ranking = list(core.members.voting_peers)
        self._requested_at: Instant | None = None
        """The time of the latest entry or confirmation round."""
        self._deferred: Final[dict[NodeId, list[Entry]]] = {}
        """For each follower with a scheduled heartbeat, the entries at the end of the log that its replicator lacks."""

    def members_replaced(self) -> None:
        """Rank the new voters, and send the removed members the entry that removes them."""
        self._ranking = list(self._core.members.voting_peers)
        for gone in [peer for peer in self._deferred if peer not in self._core.peers]:
            self.flush(gone)

    def forget(self, peer: NodeId) -> None:
        """Discard the deferred entries of `peer`, whose replicator restarts at the end of the log."""
        self._deferred.pop(peer, None)

    def preferred(self) -> list[NodeId]:
        """Return the followers with the highest match indexes and, among those, the latest confirmations."""
        self._ranking.sort(key=self._progress_of, reverse=True)
        return self._ranking[: self._followers.needed]

    def _progress_of(self, peer: NodeId) -> tuple[LogIndex, Instant]:
        return self._followers.match_index(peer), self._lease.confirmed_by(peer)

    def note_request(self) -> bool:
        """Record an entry or a confirmation round. Return True if they come often enough to share a heartbeat."""
        before, self._requested_at = self._requested_at, self._core.now
        return before is not None and (self._requested_at - before) * 1000 < self._core.settings.hedge_ms / 2

    def receivers(self, entries: tuple[Entry, ...]) -> tuple[NodeId, ...]:
        """Return the followers that get `entries` at once, and defer the others. Call it before appending `entries`."""
        receivers = tuple(self.preferred()) if self.note_request() else self._core.peers
        for peer in self._core.peers:
            if peer in receivers:
                self.flush(peer)
            else:
                self.defer(peer, entries)
        return receivers

    def defer(self, peer: NodeId, entries: tuple[Entry, ...] = ()) -> None:
        """Schedule a heartbeat for `peer`, unless one is scheduled already. It will carry `entries`."""
        if peer not in self._deferred:
            self._deferred[peer] = []
            due = Instant(self._core.now + self._core.settings.hedge_ms / 1000)
            self._replicators[peer].tell(ScheduleHeartbeat(due=due))
        self._deferred[peer] += entries

    def flush(self, peer: NodeId) -> bool:
        """Pass the deferred entries of `peer` to its replicator, and return True if there were any."""
        core = self._core
        entries = self._deferred.pop(peer, None)
        if not entries:
            return False
        first = LogIndex(core.log.last_index + 1 - len(entries))
        self._replicators[peer].tell(
            Replicate(first=first, entries=tuple(entries), sent=False, commit_index=core.log.commit_index, at=core.now)
        )
        return True
