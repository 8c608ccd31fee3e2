"""Reasons for datagram loss, taken from the network's trail; a replica's own trail records only the send."""

from bisect import bisect_right
from collections import defaultdict
from pathlib import Path
from typing import Final

from audit.reading.network.carried import common_fields, number_in
from audit.reading.network.events import events_of
from trail.network.events import DatagramArrived, DatagramSent, ReplicaStarted

LOST: Final = frozenset({"dropped", "cut off", "to nobody", "before hello"})
"""Values of the `fate` field for datagrams that never arrive."""


class Losses:
    """Index of lost datagrams, keyed by sender and logical clock, which identify one send of a process."""

    def __init__(self, directory: Path, *, by_number: bool = False) -> None:
        """Read the network's trail. With `by_number`, datagram numbers are the clocks. Raises OSError."""
        self._reasons: Final[dict[tuple[str, int, int], str]] = {}
        self._restarts: Final = defaultdict[str, list[float]](list)
        in_flight: dict[int, tuple[str, int, int]] = {}
        for _, seen in events_of(directory):
            if isinstance(seen, ReplicaStarted) and seen.process > 1:
                self._restarts[seen.replica].append(seen.at)
            elif isinstance(seen, DatagramSent) and seen.fate != "delivered":
                clock = seen.number if by_number else number_in(common_fields(seen.message).clock) or 0
                name = seen.src, clock, len(self._restarts[seen.src])
                if seen.fate in LOST:
                    self._reasons[name] = seen.fate
                else:
                    in_flight[seen.number] = name
            elif isinstance(seen, DatagramArrived):
                sent = in_flight.pop(seen.number, None)
                if sent is not None and not seen.is_received:
                    self._reasons[sent] = "to nobody"
        self.in_flight: Final = frozenset(name[:2] for name in in_flight.values())
        """The datagrams that were still in flight when the run ended."""

    def reason(self, src: str, clock: int, at: float | None = None) -> str:
        """Return why the datagram that `src` sent at `clock` was lost, or "" if the network did not lose it.

        A replica without a disk repeats its clock after a restart. The time `at` selects the process; None means any.
        """
        restarts = self._restarts[src]
        processes = range(len(restarts) + 1) if at is None else [bisect_right(restarts, at)]
        return next(filter(None, (self._reasons.get((src, clock, each)) for each in processes)), "")
