"""The trail writer, which accepts records from any thread and writes them to files on a background thread.

If the writer fails, the trail ends with the event `trail.failed`. If that cannot be appended, or the writer is too slow
to record a crash, an empty file such as `0001.jsonl.failed` stands for it. Only if the disk is too full even for that
does the event replace the last lines. If the disk accepts nothing at all, `verify` can tell the failure from a kill
only if peers still received the replica's messages a second later.
"""

import contextlib
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final, TextIO

from trail.backlog import Backlog, Deferred
from trail.failure_mark import mark_beside
from trail.parts import PartWriter
from trail.records import Event, Opening, Traced
from trail.rotation import KEEP_ALL, Rotation
from trail.values import printable, snapshot
from util.wakeup import Wakeup

BATCH_RECORDS: Final = 256
"""Maximum records encoded per batch, which bounds how long the writer keeps the GIL from the actors.

Each batch costs two thread switches. At saturation, put throughput relative to a node without a trail is 0.83 with
batches of 32, and 0.91 to 0.98 with this size. Batches of 1000 without a pause delay other threads by 2.2 ms at the
99th percentile, this size by less than 1 ms.
"""

BATCH_PAUSE_S: Final = 0.0002
"""The pause after each full batch, in seconds, which lets other threads take the GIL."""

POLL_INTERVAL_S: Final = 0.05
"""The writer's polling interval while records keep coming, in seconds. It saves the actors the cost of waking it."""

IDLE_POLLS: Final = 10
"""The number of polls without a record after which the writer sleeps until the next one.

A woken writer competes with the request that woke it, so it must not fall asleep between the requests of a light load.
"""


class Trail:
    """One replica's audit trail, written to files in `directory` whose header comes from `opening`.

    `write` and `record` never block. A write error is reported once on `complaints` (default: stderr), and the trail
    ends with the event `trail.failed`. `clock` is the records' clock in seconds, and `wall` returns Unix time.
    """

    def __init__(
        self,
        directory: Path,
        opening: Opening,
        *,
        rotation: Rotation = KEEP_ALL,
        complaints: TextIO | None = None,
        clock: Callable[[], float] = time.monotonic,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self._complaints: Final = sys.stderr if complaints is None else complaints
        self._parts: Final = PartWriter(directory, opening, rotation, clock, wall)
        self._backlog = Backlog()
        self._ended = False
        self._failure: str | None = None
        self._ending: Final = threading.Lock()
        self._is_closing = self._is_asleep = False
        self._wakeup: Final = Wakeup()
        self._thread: Final = threading.Thread(target=self._run, name="trail", daemon=True)
        self._thread.start()

    @property
    def path(self) -> Path:
        """The file that is currently being written."""
        return self._parts.path

    def write(self, event: Event) -> None:
        """Queue a named event, which is never shed."""
        if not self._ended and not self._backlog.add_event(snapshot(event)):
            self._end("the record queue is full")
        if self._is_asleep:
            self._wake()

    def record(self, record: Traced, weight_bytes: int = 0) -> None:
        """Queue a traced record that keeps about `weight_bytes` in memory; under overload, drop and count it."""
        if not self._ended:
            self._backlog.add(record, weight_bytes)
        if self._is_asleep:
            self._wake()

    def defer(self, call: Deferred, weight_bytes: int) -> bool:
        """Have the writer make a log call, and write its record at this place. Return False if it is busy or ended."""
        is_queued = not self._ended and self._backlog.defer(call, weight_bytes)
        if self._is_asleep:
            self._wake()
        return is_queued

    def _wake(self) -> None:
        self._is_asleep = False
        self._wakeup.set()

    def close(self, *, within_s: float) -> None:
        """Write the queued records and close the trail, waiting at most `within_s` seconds."""
        self._is_closing = True
        self._wakeup.set()
        self._thread.join(within_s)

    def close_with_events_only(self, *, within_s: float) -> None:
        """Close the trail, writing only the queued named events; the other queued records are counted as shed.

        This follows a crash, which must not look like a kill. So a writer that is still too slow is marked as failed.
        """
        self._backlog.drop_traced_records()
        self.close(within_s=within_s)
        if self._thread.is_alive():
            with contextlib.suppress(RuntimeError):  # no thread can be started
                marker = threading.Thread(target=mark_beside, args=(self.path,), daemon=True)  # the disk may hang
                marker.start()
                marker.join(within_s)

    def _run(self) -> None:
        """Run the writer thread until the trail is closed or fails. Later records are dropped."""
        try:
            self._write_until_closed()
        except OSError as error:
            self._end(error.strerror or str(error))
        except BaseException as error:  # noqa: BLE001 # reported; it stops the trail, not the node
            self._end(f"unexpected error: {printable(error, repr)}")
        finally:
            self._ended = True
            self._parts.abandon()
            self._backlog = Backlog()
            if self._failure is not None:
                self._parts.mark_failure(self._failure)

    def _write_until_closed(self) -> None:
        self._parts.write([])
        while not self._ended:
            last = self._is_closing
            self._write_queued()
            if last:
                self._parts.close()
                return
            self._wait_for_records()

    def _wait_for_records(self) -> None:
        for _ in range(IDLE_POLLS):
            self._wakeup.wait(POLL_INTERVAL_S)
            if self._is_closing or not self._backlog.is_empty:
                return
        self._sleep_while_idle()

    def _sleep_while_idle(self) -> None:
        """Block until there is a record, or the trail is closed.

        A sender checks `_is_asleep` after queueing, and this checks the queue after setting it, so no wake-up is lost.
        """
        self._is_asleep = True
        if self._backlog.is_empty and not self._is_closing:
            self._wakeup.wait()
        self._is_asleep = False

    def _write_queued(self) -> None:
        """Write all queued records in batches, with a pause between them for the actors' threads."""
        while (taken := self._backlog.take(BATCH_RECORDS)) and not self._ended:
            self._parts.write(taken)
            if len(taken) == BATCH_RECORDS and not self._is_closing:
                time.sleep(BATCH_PAUSE_S)

    def _end(self, why: str) -> None:
        """Stop the trail and report the reason, once."""
        with self._ending:
            if self._ended:
                return
            self._failure = why  # first, because the writer reads it once it sees `_ended`
            self._ended = True
        with contextlib.suppress(OSError, ValueError):  # the stream is closed, or has no reader
            self._complaints.write(f"Stopped writing the audit trail {self.path}: {why}.\n")
            self._complaints.flush()
