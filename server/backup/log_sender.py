"""The node's side of `log_protocol`: reads committed entries from its disk for one archiver."""

import time
from collections.abc import Iterator
from typing import Final

from msgspec import UNSET

from messages.ids import LogIndex
from protocol.archiving.log_protocol import LogEnd, LogRows, Position
from protocol.net.errors import ClusterError
from server.backup.image import ENTRY_TIMEOUT_S, LogPosition
from storage.contents.stored_log import StoredLog
from storage.database.rows import entry_from

REPLY_BYTES: Final = 16_000_000
"""Size of a reply in bytes at which no further entries are added."""


class LogSender:
    """Builds the replies on one archiver's connection. Raises ClusterError or StorageError."""

    def __init__(self, log: StoredLog) -> None:
        self._log: Final = log
        self._is_compared = False

    def reply(self, after: Position | None, applied: LogPosition) -> Iterator[LogRows | LogEnd]:
        """Yield the entries from `after` up to `applied`, which must cover all entries that the archiver has seen."""
        latest = Position(index=applied.index, term=applied.term)
        if after is None:
            yield LogEnd(status="sent", latest=latest)
            return
        self._wait_for(applied)
        if after.index > applied.index or not (self._is_compared or self._has(after)):
            yield LogEnd(status="diverged", latest=latest)
            return
        self._is_compared = True
        index, size = after.index, 0
        while index < applied.index and size < REPLY_BYTES:
            rows = self._log.rows(LogIndex(index + 1), applied.index)
            if not rows:
                yield LogEnd(status="compacted", latest=latest)
                return
            yield LogRows(rows=rows)
            index += len(rows)
            size += sum(len(write or b"") for _, _, write, _ in rows)
        yield LogEnd(status="sent", latest=latest)

    def _wait_for(self, applied: LogPosition) -> None:
        """Wait for the local disk, which may lag behind the majority and still hold entries that were replaced."""
        end = time.monotonic() + ENTRY_TIMEOUT_S
        while not self._log.has_committed(applied.index, applied.term):
            if time.monotonic() > end:
                raise ClusterError("the node's disk is full or too slow")
            time.sleep(0.02)

    def _has(self, position: Position) -> bool:
        """Return False if this node's entry at that index has another term or time."""
        index = LogIndex(position.index)
        if self._log.term_at(index) not in {position.term, None}:
            return False
        entry = next(map(entry_from, self._log.rows(index, index)), None)
        if entry is None or entry.batch is UNSET or position.unix_ms is None:
            return True
        return entry.batch.unix_ms in {position.unix_ms, UNSET}
