"""Applying a long log to the stored snapshot before a start, which would otherwise hold all its entries in memory.

The snapshot stands still while a follower reads it, so only the disk limits the log after it.

Raft stores no commit index. But a leader proposes a batch only after it has applied all earlier entries
(`actors.consensus.serving`). So every entry before a batch is committed, in any log that holds that batch (Log
Matching, Raft §5.3). The last batch and the entries after it may still be truncated, and stay out of the snapshot.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Final, TypeAlias

from msgspec import UNSET

from actors.ports import DiskFullError, Storage, snapshot_size
from actors.settings import Settings
from actors.snapshots.log_compaction import is_snapshot_due
from kvstore.store.actor import SNAPSHOT_EDITED_BYTES
from kvstore.store.state import AppliedState
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import LogIndex
from messages.snapshot import Chunk, characters_of

Part: TypeAlias = RestoredChunk | Restored

LOADED_BYTES_MAX: Final = 8_000_000
"""Maximum memory for the entries that a start loads, plus a quarter of the snapshot's size and the largest entry.

Those spare a node from building its keyspace twice after an ordinary crash. An update would load that entry too.
"""

_ENTRY_BYTES: Final = 300
_ITEM_BYTES: Final = 150
"""Estimated memory overhead in bytes of an entry, and of each of its changes and replies."""

_ROW_BYTES: Final = 20
"""Estimated overhead in bytes of a record on disk."""

_PART_ENTRIES: Final = 1000
_CHUNK_RECORDS: Final = 10_000
_CHUNK_BYTES: Final = 1_000_000
"""The number and the size of records at which a chunk ends."""


def load_bounded(
    parts: Iterable[Part],
    storage: Storage,
    settings: Settings,
    *,
    on_long_log: Callable[[], None],
    has_space: Callable[[int], bool],
    on_skipped: Callable[[], None] = lambda: None,
    bytes_max: int | None = None,
) -> tuple[Part, ...]:
    """Return the `parts` of `storage` if its log is short. Otherwise update the snapshot, and return what is left.

    Each step of the update is durable, so a crash only leaves more to do. `has_space` says if so many more bytes fit
    on the disk. Entries are discarded only if space is short, since followers may need them. The update ends before a
    step that does not fit, and calls `on_skipped`. `bytes_max` replaces the usual limit. Raises StorageError.
    """
    rest, loaded, size, largest = iter(parts), deque[Part](), 0, 0
    for part in rest:
        loaded.append(part)
        if isinstance(part, Restored):
            sizes = [*map(_memory_of, part.entries)]
            size, largest = size + sum(sizes), max([largest, *sizes])
            usual_max = LOADED_BYTES_MAX + (snapshot_size(storage) or 0) // 4 + largest
            if size > (usual_max if bytes_max is None else bytes_max):
                on_long_log()
                released = (loaded.popleft() for _ in range(len(loaded)))
                return _SnapshotUpdate(storage, settings, has_space).run(chain(released, rest), on_skipped)
    return tuple(loaded)


def _memory_of(entry: Entry) -> int:
    if (batch := entry.batch) is UNSET:
        return _ENTRY_BYTES
    characters = characters_of(batch.changes) + sum(len(each.answer or "") for each in batch.answers)
    return _ENTRY_BYTES + characters + _ITEM_BYTES * (len(batch.changes) + len(batch.answers))


class _NoSpaceError(Exception):
    """The next step of the update could fill the disk, so that the node could not save its vote."""


class _SnapshotUpdate:
    """Applies the committed entries as the store does, and saves their changes in the store's steps."""

    def __init__(self, storage: Storage, settings: Settings, has_space: Callable[[int], bool]) -> None:
        self._storage: Final = storage
        self._settings: Final = settings
        self._has_space: Final = has_space
        self._state = AppliedState()
        self._records: Final[dict[str, str]] = {}
        """The updated snapshot. It is not read back, because a full or damaged disk does not take the changes."""
        self._unapplied: Final[list[Entry]] = []
        """The entries from the latest batch on, which are not known to be committed."""

    def run(self, parts: Iterable[Part], on_skipped: Callable[[], None]) -> tuple[Part, ...]:
        """Return the updated snapshot, and the entries after it."""
        part = None
        try:
            for part in parts:
                if isinstance(part, RestoredChunk):
                    self._load(part.chunk)
                else:
                    self._take(part)
            if self._state.changed_entries:
                self._save()
        except _NoSpaceError:
            self._state = AppliedState()  # frees the keyspace before the log is read
            on_skipped()
        if not isinstance(part, Restored):
            raise AssertionError("the stored state does not end with the log")  # noqa: TRY004 # no caller's mistake
        return (*self._chunks(), *self._log(part))

    def _load(self, chunk: Chunk) -> None:
        self._records.update(chunk.records)
        self._state.add(chunk.records)
        if chunk.done:
            self._state.include(chunk.last_included_index)

    def _take(self, part: Restored) -> None:
        included = max(self._state.loaded_index + 1 - part.first, 0)
        for entry in part.entries[included:]:
            if entry.batch is not UNSET:
                self._apply_committed()
            self._unapplied.append(entry)

    def _apply_committed(self) -> None:
        state, settings = self._state, self._settings
        for entry in self._unapplied:
            state.apply(state.unpacked(entry))
        self._unapplied.clear()
        if (
            is_snapshot_due(state.changed_entries, state.changed_bytes, settings)
            or state.changed_records >= settings.snapshot_records
            or state.edited_bytes >= SNAPSHOT_EDITED_BYTES
        ):
            self._save()

    def _save(self) -> None:
        storage, index, logged_bytes = self._storage, self._state.last_applied, self._state.changed_bytes
        changes = self._state.take_changes()
        replaced = [(name, self._records[name]) for name, _ in changes if name in self._records]
        written = [change for change in changes if change[1] is not None]
        size = characters_of(written) + _ROW_BYTES * len(written)
        growth = size - characters_of(replaced) - _ROW_BYTES * len(replaced)
        needed = 2 * size  # in the write-ahead log, and then in the database
        if 2 * growth > logged_bytes and not self._has_space(needed):  # otherwise the discarded entries free space
            raise _NoSpaceError
        keeps_log = self._has_space(needed + self._settings.snapshot_margin_bytes)
        for name, content in changes:
            if content is None:
                self._records.pop(name, None)
            else:
                self._records[name] = content
        storage.save_snapshot(index, changes, storage.first_index() if keeps_log else LogIndex(index + 1))
        with suppress(DiskFullError):  # the storage keeps the changes for a later sync, and the log that has them
            storage.sync()

    def _log(self, part: Restored) -> Iterator[Restored]:
        """Yield the entries after the snapshot, in at least one part."""
        first = LogIndex(self._storage.snapshot_index() + 1)
        while True:
            is_empty = first > self._storage.last_index()
            entries = () if is_empty else self._storage.read(first, _PART_ENTRIES)
            yield replace(part, first=first, entries=entries)
            if (first := LogIndex(first + len(entries))) > self._storage.last_index():
                return

    def _chunks(self) -> Iterator[RestoredChunk]:
        if not (index := self._storage.snapshot_index()):
            return
        names, term = sorted(self._records), self._storage.term_at(index)
        offset = size = 0
        for end, name in enumerate(names, 1):
            size += len(name) + len(self._records[name])
            if (done := end == len(names)) or size >= _CHUNK_BYTES or end - offset >= _CHUNK_RECORDS:
                records = tuple((each, self._records.pop(each)) for each in names[offset:end])
                yield RestoredChunk(
                    chunk=Chunk(
                        last_included_index=index, last_included_term=term, offset=offset, records=records, done=done
                    )
                )
                offset, size = end, 0
