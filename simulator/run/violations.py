"""Violations of the simulator protocol by the replicas of a run."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from simulator.run.journal import Entry

_KEPT_MAX: Final = 20


@dataclass(slots=True)
class ProtocolViolations:
    """Protocol violations that fail a run regardless of its metrics; times are seconds from the first request."""

    incorrect: int = 0
    incorrect_shown: list[Entry] = field(default_factory=list)
    """The first incorrect responses, up to `_KEPT_MAX`."""
    early: list[Entry] = field(default_factory=list)
    """Messages addressed to replicas that had not yet sent their hello."""
    deaths: list[Entry] = field(default_factory=list)
    """Unexpected exits of replicas."""
    aborted: str = ""
    """The reason why the run was aborted; empty if it was not."""

    def note_incorrect(self, entry: Entry) -> bool:
        """Count an incorrect response, and return True if it is among the first ones, which are kept for the report."""
        self.incorrect += 1
        kept = self.incorrect <= _KEPT_MAX
        if kept:
            self.incorrect_shown.append(entry)
        return kept
