"""Model of one replica's storage, term and role at a point in the trail, rebuilt from its records."""

from typing import Final

from audit.reading.records import MEMORY
from audit.rules.model.log_terms import LogTerms
from audit.rules.model.membership import MembershipLog
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcess
from audit.rules.model.snapshot_content import SnapshotContent


class Leadership:
    """A replica's latest period as leader: the term, and the Consensus deliveries that began and ended it."""

    __slots__ = ("began_in", "ended_in", "term")

    def __init__(self, term: int, began_in: int, ended_in: int | None = None) -> None:
        self.term = term
        self.began_in = began_in
        self.ended_in = ended_in

    def covers(self, delivery: int) -> bool:
        """Return True if the replica was leader after Consensus handled message number `delivery`.

        A commit in that delivery is then the leader's: a replica cannot both follow and win an election in one.
        """
        return self.began_in <= delivery and (self.ended_in is None or delivery < self.ended_in)


class Replica(ObservedProcess):
    """The modelled storage, term and role of one incarnation of a replica."""

    def __init__(self, name: str, incarnation: int) -> None:
        super().__init__(name, incarnation)
        self.log = LogTerms()
        """The terms of the whole log from index 1, including compacted entries."""
        self.memberships: Final = MembershipLog()
        """The cluster configurations in the replica's log."""
        self.first_index = 1
        """The first log index that the storage still keeps."""
        self.snapshot_index = 0
        """The last index included in the stored snapshot."""
        self.writes: Final[dict[str, int]] = {}
        """For each deduplication record of the snapshot, by name, the highest log index that it lists."""
        self.taken: Final[set[int]] = set()
        """The last indexes of snapshots that the state machine has loaded but the storage has not installed."""
        self.restoring: Final[list[tuple[str, str]]] = []
        """The snapshot records loaded so far during startup."""
        self.hard_state: tuple[int, str | None] = (0, None)
        self.term = 0
        """The latest term that Consensus entered, which may not have reached the storage yet."""
        self.leadership = Leadership(term=0, began_in=0, ended_in=0)
        self.consensus_took = 0
        """The number of the delivery that Consensus is currently handling."""
        self.last_applied: int | None = 0
        """The last applied log index, or None if a gap in the trail makes it unknown."""
        self.applied_in = 0
        """The term that Consensus was in when entries were last applied."""
        self.said: Final[dict[str, tuple[int, int, Place | None]]] = {}
        """For each actor, the highest term and commit index that it has sent, and the location of its last send."""
        self.acknowledged = 0
        """The highest log index that the replica has acknowledged to a leader."""
        self.disk: str | None = None
        """The disk id of the replica's storage, or None if the storage has no id."""
        self._synced_state: tuple[int, str | None] = (0, None)
        self._synced_index = 0
        self._synced_snapshot_index = 0
        self._syncs = False

    @property
    def is_leading(self) -> bool:
        """True if the replica is currently leader."""
        return self.leadership.ended_in is None

    def mark_gap(self, reason: str) -> None:
        """Mark the trail as incomplete and forget `last_applied`, since the gap may hide applied entries."""
        super().mark_gap(reason)
        self.last_applied = None

    # --- storage -----------------------------------------------------------------------------------------------

    @property
    def _needs_sync(self) -> bool:
        return self._syncs or self.storage not in {MEMORY, None}

    @property
    def durable_state(self) -> tuple[int, str | None]:
        """The term and the vote that would survive a crash."""
        return self._synced_state if self._needs_sync else self.hard_state

    @property
    def durable_index(self) -> int:
        """The last log index that would survive a crash."""
        return self._synced_index if self._needs_sync else self.log.last_index

    @property
    def durable_snapshot_index(self) -> int:
        """The last included index of the snapshot that would survive a crash."""
        return self._synced_snapshot_index if self._needs_sync else self.snapshot_index

    def synced(self) -> None:
        """Mark everything written so far as durable."""
        self._syncs = True
        self._synced_state = self.hard_state
        self._synced_index = self.log.last_index
        self._synced_snapshot_index = self.snapshot_index

    def restored(self, term: int, voted_for: str | None) -> None:
        """Set the term and vote loaded at startup, and mark them and the current log as durable."""
        self.hard_state = (term, voted_for)
        self.term = term
        self.synced()

    def replaced(self, *, is_lost: bool) -> None:
        """Mark this process as succeeded by a restart, and empty its log so that the same disk is not counted twice.

        If the storage was lost in the restart (`is_lost`), the log is kept: entries that it acknowledged still count
        towards a majority.
        """
        self.is_replaced = True
        if not is_lost:
            self.truncated(0)

    def truncated(self, after: int) -> None:
        """Remove the entries and configurations after index `after`."""
        self.log.truncate(after)
        self.memberships.truncate(after)
        self._synced_index = min(self._synced_index, after)

    def snapshot_saved(self, last_included: int, first: int, read: SnapshotContent) -> None:
        """Advance the snapshot to `last_included`, and compact the log so that it starts at `first`."""
        self.snapshot_index, self.first_index = last_included, first
        for name in read.gone:
            self.writes.pop(name, None)
        self.writes.update({name: max(writes, default=0) for name, writes in read.writes.items()})

    def snapshot_replaced(self, last_included: int, term: int, read: SnapshotContent) -> None:
        """Replace the snapshot and empty the log after it. Nothing new becomes durable until the next sync."""
        log = LogTerms.of(last_included, read.terms)
        if log.last_term != term:
            log.truncate(last_included - 1)
            log.append(term)
        differs = log.first_difference(self.log, self._synced_index)
        self._synced_index = self._synced_index if differs is None else differs - 1
        self.log = log
        self.memberships.begin(last_included, read.membership)
        self.first_index = last_included + 1
        self.writes.clear()
        self.snapshot_saved(last_included, self.first_index, read)

    def holds(self, index: int, term: int) -> bool:
        """Return True if this replica durably stores the entry of `term` at `index`."""
        reached = min(self.durable_index, self.acknowledged) if self.is_replaced else self.durable_index
        return index <= reached and self.log.term_at(index) == term

    # --- role --------------------------------------------------------------------------------------------------

    def led(self, term: int) -> None:
        """Record that the replica became leader of `term` in the current Consensus delivery."""
        self.leadership = Leadership(term=term, began_in=self.consensus_took)

    def step_down(self) -> None:
        """Record that the replica stopped being leader in the current Consensus delivery."""
        if self.is_leading:
            self.leadership.ended_in = self.consensus_took
