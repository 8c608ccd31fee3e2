"""The estimate of how much a node that is catching up still has to receive, and how long that takes."""

import math
from collections import deque
from typing import Final, NamedTuple

from protocol.health.report import CatchUp

WINDOW_S: Final = 10.0
WINDOW_MIN_S: Final = 1.0
"""The longest and the shortest period in seconds from which a rate is taken."""

OUTRUN_MIN_S: Final = 5.0
"""The shortest period in seconds over which writes must exceed what the node receives, so that a burst is ignored."""


class Progress(NamedTuple):
    """A node's progress at the instant `at`."""

    at: float
    received_bytes: int
    """The total size of the messages from its peers."""
    applied: int
    lag: int | None
    snapshot_bytes: int
    """The size of the data in the part of a snapshot that it has received; 0 if it receives none."""
    term: int = 0
    written_bytes: int = 0
    """The `appended_bytes` of the leader of `term`."""


class CatchUpEstimator:
    """Extrapolates from recent progress: that of a snapshot by the data's size, that of the log by the entries'."""

    def __init__(self) -> None:
        self._samples: Final[deque[Progress]] = deque()
        self._of_term: Final[deque[Progress]] = deque()
        """The recent samples of one term. Unlike `_samples`, they outlast a restart of the transfer."""

    def reset(self) -> None:
        """Forget the progress, because the node is not catching up."""
        self._samples.clear()
        self._of_term.clear()

    def estimate(self, last: Progress, data_bytes: int) -> CatchUp | None:
        """Record a sample, and return the estimate if there is one. `data_bytes` is the size of the leader's data."""
        samples, is_outrun = self._samples, self._note_writes(last)
        if samples and last.snapshot_bytes < samples[-1].snapshot_bytes:  # it was installed or abandoned
            samples.clear()
        if samples and samples[-1].lag is None and last.lag is not None:  # no rate follows from an unknown lag
            samples.clear()
        samples.append(last)
        while last.at - samples[0].at > WINDOW_S:
            samples.popleft()
        first = samples[0]
        if last.snapshot_bytes:
            left = bytes_left = max(0, data_bytes - last.snapshot_bytes)
            gained = last.snapshot_bytes - first.snapshot_bytes
        elif last.applied > first.applied and first.lag is not None and last.lag is not None:
            left, gained = last.lag, first.lag - last.lag
            bytes_left = left * (last.received_bytes - first.received_bytes) // (last.applied - first.applied)
        else:
            return None
        seconds = last.at - first.at
        has_rate = gained > 0 and seconds >= WINDOW_MIN_S and not is_outrun
        seconds_left = math.ceil(left * seconds / gained) if has_rate else None
        return CatchUp(bytes_left=bytes_left, seconds_left=seconds_left, is_outrun=is_outrun)

    def _note_writes(self, last: Progress) -> bool:
        """Record a sample, and return True if the leader has recently written more than this node has received."""
        samples = self._of_term
        samples.append(last)
        while last.at - samples[0].at > WINDOW_S or samples[0].term != last.term:
            samples.popleft()
        first = samples[0]
        written, received = last.written_bytes - first.written_bytes, last.received_bytes - first.received_bytes
        return last.at - first.at >= OUTRUN_MIN_S and written > received
