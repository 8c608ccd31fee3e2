"""Why datagrams of our replicas were lost: their own trails know only that they were sent."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from audit.reading.network.carried import common_fields, number_in
from audit.reading.network.events import events_of
from capture.events import DatagramArrived, DatagramSent

LOST: Final = frozenset({"dropped", "cut off", "to nobody", "before hello"})
"""The fates of datagrams that never arrive."""


class Losses:
    """Remembers those that were lost, by sender and logical clock, which name one sending."""

    def __init__(self, directory: Path) -> None:
        """Raises OSError."""
        self._reasons: Final[dict[tuple[str, int], str]] = {}
        in_flight: dict[int, tuple[str, int]] = {}
        for _, seen in events_of(directory):
            if isinstance(seen, DatagramSent) and seen.fate != "delivered":
                name = seen.src, number_in(common_fields(seen.message).clock) or 0
                if seen.fate in LOST:
                    self._reasons[name] = seen.fate
                else:
                    in_flight[seen.number] = name
            elif isinstance(seen, DatagramArrived):
                sent = in_flight.pop(seen.number, None)
                if sent is not None and not seen.is_received:
                    self._reasons[sent] = "to nobody"

    def reason(self, src: str, clock: int) -> str:
        """Why what `src` sent at `clock` did not arrive; empty where the network lost nothing."""
        return self._reasons.get((src, clock), "")
