"""The size limits of the batch of entries in one AppendEntries."""

from actors.settings import Settings
from messages.codec import entry_bytes, entry_bytes_bound
from messages.entry import Entry


def fitting(entries: tuple[Entry, ...], bytes_max: int) -> tuple[Entry, ...]:
    """Return the longest prefix of `entries` that fits in `bytes_max`, but always at least the first entry."""
    if len(entries) == 1 or sum(entry_bytes_bound(entry) for entry in entries) <= bytes_max:
        return entries
    total = 0
    for count, entry in enumerate(entries):
        total += entry_bytes(entry)
        if total > bytes_max and count > 0:
            return entries[:count]
    return entries


def is_one_batch(entries: tuple[Entry, ...], settings: Settings) -> bool:
    """Return True if all `entries` fit in one AppendEntries."""
    return len(entries) <= settings.batch_entries and fitting(entries, settings.batch_bytes) is entries
