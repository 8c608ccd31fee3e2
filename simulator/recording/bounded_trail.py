"""A network trail of limited size, for tests in which replicas may flood each other with large messages."""

from collections import deque
from collections.abc import Callable
from pathlib import Path
from time import monotonic
from typing import Final

from simulator.recording.network_trail import NetworkTrail
from trail.network.events import DatagramArrived, DatagramSent, Event, RunNoted

PART_BYTES_MAX: Final = 10_000_000
"""Maximum bytes of the trail's beginning, and of its end, that keep all messages between replicas."""


class BoundedTrail(NetworkTrail):
    """Omits the messages between replicas from the middle of a long run. Its end stays in memory until `close`."""

    def __init__(self, directory: Path, *, clock: Callable[[], float] = monotonic) -> None:
        super().__init__(directory, clock=clock)
        self._head_bytes = 0
        self._tail: Final[deque[tuple[Event, bytes]]] = deque()
        self._tail_bytes = 0
        self._omitted = range(0)
        """The numbers of the omitted messages."""
        self._omitted_at = 0.0

    def close(self) -> None:
        """Write the end of the run, after a note about what is omitted."""
        self._write(len(self._waiting))
        if self._omitted:
            text = f"the trail omits the last {len(self._omitted):,} messages between replicas, to limit its size"
            self._file.write(self._line(RunNoted(at=self._omitted_at, text=text)))
        self._file.write(b"".join(line for event, line in self._tail if not self._is_omitted(event)))
        self._tail.clear()
        super().close()

    def _write(self, count: int) -> None:
        for _ in range(min(count, len(self._waiting))):
            line = self._line(event := self._waiting.popleft())
            if self._head_bytes < PART_BYTES_MAX:
                self._head_bytes += len(line)
                self._file.write(line)
            else:
                self._tail.append((event, line))
                self._tail_bytes += len(line)
        while self._tail_bytes > PART_BYTES_MAX and len(self._tail) > 1:
            event, line = self._tail.popleft()
            self._tail_bytes -= len(line)
            if isinstance(event, DatagramSent):
                self._omitted = range(self._omitted.start or event.number, event.number + 1)
                self._omitted_at = event.at
            elif not self._is_omitted(event):
                self._file.write(line)

    def _is_omitted(self, event: Event) -> bool:
        return isinstance(event, DatagramArrived) and event.number in self._omitted
