"""Loading the stored state at startup, as messages of bounded size: first the snapshot, then the log."""

from collections.abc import Iterator

from messages.consensus import Restored, RestoredChunk
from messages.ids import DiskId, LogIndex
from messages.snapshot import Chunk, Record
from storage.database.row_reader import PART_BYTES_MAX, RowReader, take_records
from storage.database.rows import State


def load_durable_state(
    stored: RowReader,
    state: State,
    disk: DiskId,
    count_max: int,
    *,
    whole_log: bool = True,
    preloaded: list[Record] | None = None,
) -> Iterator[RestoredChunk | Restored]:
    """Yield the snapshot and log in parts of at most `count_max` records or entries. Raises StorageError.

    Without `whole_log`, the entries that the snapshot covers are left out. `preloaded` are the snapshot's records, if
    they were already read and verified.
    """
    if state.snapshot_index > 0:
        yield from _snapshot(stored, state, count_max, preloaded)
    del preloaded  # so that the records which a long log overwrites can be freed
    first = state.first_index if whole_log else LogIndex(state.snapshot_index + 1)
    yield from _log(stored, state, disk, first, count_max)


def _snapshot(
    stored: RowReader, state: State, count_max: int, preloaded: list[Record] | None
) -> Iterator[RestoredChunk]:
    """Yield the snapshot as one or more chunks, the last of them marked `done`."""
    offset, after, done = 0, "", False
    rest = None if preloaded is None else iter(preloaded)
    while not done:
        if rest is None:
            records = stored.records(after, count_max, PART_BYTES_MAX)
        else:
            records = take_records(rest, count_max, PART_BYTES_MAX)
        done = offset + len(records) >= state.records
        if not records and not done:
            raise stored.records_are_missing(offset, state.records)
        chunk = Chunk(
            last_included_index=state.snapshot_index,
            last_included_term=state.snapshot_term,
            offset=offset,
            records=records,
            done=done,
        )
        yield RestoredChunk(chunk=chunk)
        offset += len(records)
        after = records[-1][0] if records else after


def _log(stored: RowReader, state: State, disk: DiskId, first: LogIndex, count_max: int) -> Iterator[Restored]:
    """Yield the log from index `first` on in one or more parts, each with the term, vote and disk ids."""
    done = False
    while not done:
        last = min(LogIndex(first + count_max - 1), state.last_index)
        entries = stored.entries(first, last, PART_BYTES_MAX)
        done = first + len(entries) > state.last_index
        yield Restored(
            term=state.term,
            voted_for=state.voted_for,
            first=first,
            entries=entries,
            disk=disk,
            disks=state.disks,
        )
        first = LogIndex(first + len(entries))
