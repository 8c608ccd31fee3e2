"""The store's counters for other threads, which cannot wait for a large command to end.

The store gets this object through its constructor, and alone calls `publish`. The values are live, so they cost
nothing per request. A reader must change nothing, and must not iterate over anything that it has not copied.
"""

from kvstore.keyspace.keyspace import Keyspace
from kvstore.store.state import AppliedState
from messages.ids import LogIndex, NodeId, Term


class StoreReadings:
    """The store's progress and the counters of its data."""

    def publish(self, applied: AppliedState, staged: AppliedState, leads: tuple[Term, NodeId | None]) -> None:
        """Show these objects from now on. `staged` has the chunks of a snapshot that is being received."""
        self._applied, self._staged, self._leads = applied, staged, leads

    @property
    def leads(self) -> tuple[Term, NodeId | None]:
        """The latest term that the store knows, and its leader if known."""
        return self._leads

    @property
    def last_applied(self) -> LogIndex:
        """The index of the last applied entry."""
        return self._applied.last_applied

    @property
    def position(self) -> tuple[LogIndex, Term]:
        """The index and the term of the last applied entry."""
        applied = self._applied  # the store may be running, so no call comes between reading the two
        return applied.last_applied, applied.last_term

    @property
    def loaded_index(self) -> LogIndex:
        """The last entry of the latest snapshot that the store has loaded."""
        return self._applied.loaded_index

    @property
    def staged_bytes(self) -> int:
        """The size of the data in the snapshot chunks received so far."""
        return self._staged.keyspace.bytes

    @property
    def is_comparing(self) -> bool:
        """True while a comparison of the replicas' data is running."""
        return self._applied.digest.is_running

    @property
    def digest_percent(self) -> int | None:
        """The progress of the running comparison, if there is one."""
        return self._applied.digest.percent

    @property
    def keyspace(self) -> Keyspace:
        """The data, for its counters and settings. Its records may be read only on the store's thread."""
        return self._applied.keyspace
