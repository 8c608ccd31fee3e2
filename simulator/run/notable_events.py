"""The human-readable journal of a run: one timestamped line per event."""

from dataclasses import dataclass
from typing import Final

from simulator.network.observer import NULL_OBSERVER, RunObserver

_ENTRIES_MAX: Final = 500


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """One journal line, `text`; `at` is in seconds from the first request, and negative before it."""

    at: float
    text: str


class Journal:
    """The journal lines of one run, in order; capped at `_ENTRIES_MAX`, so that a runaway run cannot fill memory."""

    def __init__(self, first_request_at: float, observer: RunObserver = NULL_OBSERVER) -> None:
        self._zero = first_request_at
        self._observer = observer
        self.entries: list[Entry] = []
        self.caption = ""

    def add(self, now: float, text: str) -> None:
        """Append a line and pass it to the observer; `now` is in seconds since the run began."""
        self._observer.noted(text)
        if len(self.entries) < _ENTRIES_MAX:
            self.entries.append(Entry(at=now - self._zero, text=text))
