"""Log compaction policy: when to take a snapshot, and which entries to discard after it (Raft §7, thesis §5.1).

The state machine takes the snapshot; `actors.snapshots.store` stores it and discards the entries.
"""

from actors.settings import Settings
from actors.snapshots.log_size import LogSize
from messages.ids import LogIndex


def is_snapshot_due(changed_entries: int, changed_bytes: int, settings: Settings) -> bool:
    """Return True if enough entries, or bytes of keys and values, were applied since the last snapshot."""
    return changed_entries >= settings.snapshot_entries or changed_bytes >= settings.snapshot_bytes


def first_index_to_keep(last_included: LogIndex, margin: int, log_size: LogSize) -> LogIndex:
    """Return the index at which the log starts after compaction by a snapshot that ends at `last_included`.

    Up to `margin` entries that the snapshot covers are kept, within the byte limit of `log_size`, so that a follower
    that lags slightly needs no InstallSnapshot. Entries after `last_included` are never discarded.
    """
    return LogIndex(max(last_included + 1 - margin, min(log_size.first_within(last_included), last_included + 1)))
