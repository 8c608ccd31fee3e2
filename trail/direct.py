"""A trail without a writer thread, for replicas that run in virtual time on the simulator's thread."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from trail.parts import PartWriter
from trail.records import Event, Opening, Record, Traced
from trail.rotation import KEEP_ALL, Rotation
from trail.values import snapshot

_BATCH_RECORDS: Final = 500
"""The number of records written per batch."""


class DirectTrail:
    """A synchronous `Trail`: it writes the same files in batches, never sheds, and raises OSError on a write error."""

    def __init__(
        self,
        directory: Path,
        opening: Opening,
        *,
        rotation: Rotation = KEEP_ALL,
        clock: Callable[[], float] = time.monotonic,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self._parts: Final = PartWriter(directory, opening, rotation, clock, wall)
        self._pending: list[Record] = []
        self._is_closed = False

    def write(self, event: Event) -> None:
        """Add a named event to the current batch."""
        self._put(snapshot(event))

    def record(self, record: Traced, weight_bytes: int = 0) -> None:
        """Add a traced message or port call to the current batch."""
        del weight_bytes
        self._put(record)

    def close(self) -> None:
        """Write the last batch and close the file. Further calls do nothing."""
        if not self._is_closed:
            self._is_closed = True
            self._flush()
            self._parts.close()

    def _put(self, record: Record) -> None:
        self._pending.append(record)
        if len(self._pending) >= _BATCH_RECORDS:
            self._flush()

    def _flush(self) -> None:
        self._parts.write(self._pending)
        self._pending = []
