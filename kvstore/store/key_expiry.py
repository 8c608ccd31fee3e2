"""Active key expiry: the leader deletes expired keys through the log, so that all replicas agree on when a key is gone.

The same holds for the fields of hashes. A command that finds an expired key or field deletes it too (see
`kvstore.execution.context` and `kvstore.execution.field_expiry`).
"""

from itertools import accumulate
from typing import Final

from kvstore.execution.notifications import EVENTS, expiry_notifications
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.snapshot import Change

EXPIRY_INTERVAL_S: Final = 0.1
"""Interval between the leader's checks for expired keys, in seconds."""

EXPIRY_BACKLOG_INTERVAL_S: Final = 0.012
"""Interval between checks while more keys have expired than one entry deletes; clients are served in between."""

EXPIRED_MAX: Final = 500
"""Maximum number of expired keys, and of hash fields, that one entry deletes; client writes wait for that entry."""

EXPIRED_CHARACTERS: Final = 1_000_000
"""Maximum total length of the names of the expired keys that one entry deletes."""


class KeyExpiry:
    """The leader's selection of expired keys to delete: one bounded set for each call of `request_check`."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace: Final = keyspace
        self._is_requested = False
        self._has_backlog = False
        """True if the last check found more expired keys than one entry deletes."""
        self._has_field_backlog = False

    @property
    def has_more(self) -> bool:
        """True if a requested check has not run yet, or the last one has left expired keys."""
        return self._is_requested or self._has_backlog or self._has_field_backlog

    def request_check(self) -> None:
        """Make the next call of `deletions` look for expired keys."""
        self._is_requested, self._has_field_backlog = True, False

    def has_expired_fields(self, now_ms: int) -> bool:
        """Return True if a check was requested, and `delete_fields` has something to delete."""
        return self._is_requested and bool(self._keyspace.with_expired_fields(now_ms, 1))

    def delete_fields(self, now_ms: int, batch: BatchExecutor) -> None:
        """Add deletions of expired hash fields to `batch`, if a check was requested. Call this before `deletions`."""
        if self._is_requested and (names := self._keyspace.with_expired_fields(now_ms, EXPIRED_MAX)):
            self._has_field_backlog = batch.expire_fields(names, EXPIRED_MAX, EXPIRED_CHARACTERS)

    def deletions(self, now_ms: int, batch: BatchExecutor | None = None) -> tuple[tuple[str, None], ...]:
        """Return deletions of keys expired at `now_ms`, except those that `batch` changes, if a check was requested."""
        if not self._is_requested:
            return ()
        names = self._keyspace.expired(now_ms, EXPIRED_MAX)
        fitting = sum(1 for characters in accumulate(map(len, names)) if characters <= EXPIRED_CHARACTERS)
        self._is_requested, self._has_backlog = False, len(names) == EXPIRED_MAX or fitting < len(names)
        changed = frozenset[str]() if batch is None else frozenset(name for name, _ in batch.changes)
        return tuple((name, None) for name in names[:fitting] if name not in changed)

    def notifications(self, deletions: tuple[Change, ...]) -> tuple[Change, ...]:
        """Return the `expired` keyspace notifications for these deletions, if they are enabled."""
        return expiry_notifications(deletions, self._keyspace.settings.get(EVENTS, "")) if deletions else ()
