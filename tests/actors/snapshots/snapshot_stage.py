"""A replicator that sends a snapshot to a peer that lags too far (Raft §7)."""

from typing import Final

from actors.settings import Settings
from messages.ids import Term
from messages.log_store import ReadChunk
from messages.replicator import ChunkAcknowledged, ChunkRead, Lead
from messages.snapshot import Chunk, Record
from messages.wire import AppendEntries, InstallSnapshot
from tests.actors.replication.replicator_stage import SETTINGS, TERM, Stage
from tests.actors.samples import at, index

RECORDS: Final[tuple[Record, ...]] = tuple((f"v/{number}", str(number)) for number in range(6))
"""The records of the snapshot, which is sent in chunks of two."""

LAST: Final = 20
"""The snapshot's last index. The leader's log has one more entry, and is compacted up to 15."""


def chunk(offset: int, *, last: int = LAST, records: tuple[Record, ...] = RECORDS) -> Chunk:
    """Return the chunk that starts at that offset."""
    part = records[offset : offset + 2]
    done = offset + 2 >= len(records)
    return Chunk(
        last_included_index=index(last), last_included_term=Term(TERM - 1), offset=offset, records=part, done=done
    )


class SnapshotStage(Stage):
    """A `Stage` whose log store has compacted its log."""

    def __init__(self, settings: Settings = SETTINGS) -> None:
        super().__init__(settings)
        self.parts = self.log_store.parts
        self.appends: list[AppendEntries] = []
        """The appends that were sent since the last call."""

    # --- the log store ---

    def give(self, part: Chunk, *, term: int = TERM) -> list[InstallSnapshot]:
        """Deliver a chunk from the log store, and return the chunks that the replicator sends."""
        self.appends += self.tell(ChunkRead(term=Term(term), chunk=part))
        return self.sent()

    def gives(self) -> list[InstallSnapshot]:
        """Deliver all requested chunks, and return the chunks that the replicator sends."""
        return [sent for wanted in self.parts.take() for sent in self.give(chunk(wanted.offset))]

    def wanted(self) -> list[tuple[int, int, str]]:
        """Return the chunk requests since the last call: the snapshot, the offset and the previous record of each."""
        return [(part.last_included_index, part.offset, part.after) for part in self.parts.take()]

    def sent(self) -> list[InstallSnapshot]:
        """Return the chunks that were sent since the last call."""
        sent, self.parts_sent = self.parts_sent, []
        return sent

    # --- the peer, by way of Consensus ---

    def takes(self, part: InstallSnapshot) -> list[ReadChunk]:
        """Let the peer accept that chunk, and return the reads that follow."""
        return self.wants(part.offset + len(part.records), sent_at=float(part.at), last=part.last_included_index)

    def wants(self, offset: int, *, sent_at: float, last: int = LAST) -> list[ReadChunk]:
        """Let the peer report that it has that many records of the snapshot up to `last`."""
        taken = ChunkAcknowledged(last_included_index=index(last), offset=offset, sent_at=at(sent_at), at=at(self.now))
        self.appends += self.tell(taken)
        return self.parts.told

    def refuses(self, part: InstallSnapshot) -> list[ReadChunk]:
        """Let the peer reject that chunk as out of order."""
        return self.wants(0, sent_at=float(part.at), last=part.last_included_index)

    # --- all of it ---

    def begin(self) -> InstallSnapshot:
        """Start a transfer to a peer with an empty log, and return the first chunk."""
        self.lead(last=LAST)
        self.now += 0.001
        self.reject(LAST, next_prev=0)
        assert [wanted.first for wanted in self.reads.take()] == [1]
        (part,) = self.give(chunk(0))
        return part

    def go_on(self, part: InstallSnapshot) -> InstallSnapshot:
        """Let the peer accept `part`, and return the next chunk."""
        self.now += 0.001
        self.takes(part)
        (following,) = self.gives()
        return following

    def lead_again(self, *, term: int = TERM) -> None:
        """Restart the replicator, as when the peer has a new disk or a new term has begun."""
        last = len(self.log)
        again = Lead(
            term=Term(term),
            last_log_index=index(last),
            last_log_term=self.term_at(last),
            commit_index=index(0),
            at=at(self.now),
        )
        self.tell(again)
