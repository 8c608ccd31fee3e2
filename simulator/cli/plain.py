"""Plain-text progress output, for `--plain` or when stdout is not a terminal."""

from __future__ import annotations

import sys
from typing import Final

from simulator.run.run import Run
from simulator.scenarios.config import Config
from util.terminal import as_text

_LINE_EVERY_S: Final = 5.0


class PlainDisplay:
    """Progress display that prints each event on its own line, and a status line every five seconds."""

    def __init__(self, scenario: str, config: Config) -> None:
        self._scenario = scenario
        self._config = config
        self._shown = 0
        self._next_line = 0.0

    def refresh(self, run: Run, now: float, *, idle: bool) -> None:  # noqa: ARG002 (printing is cheap)
        """Print new journal entries, and the status line if it is due."""
        entries = run.journal.entries
        while self._shown < len(entries):
            entry = entries[self._shown]
            self._shown += 1
            self._print(entry.at, entry.text)
        if now >= self._next_line:
            self._next_line = now + _LINE_EVERY_S
            self._print(now - self._config.start_wait, _status_line(run))

    def close(self) -> None:
        """Do nothing: printed lines need no cleanup."""

    def _print(self, at: float, text: str) -> None:
        sys.stdout.write(f"{self._scenario} {at:8.2f} s  {as_text(text)}\n")
        sys.stdout.flush()


def _status_line(run: Run) -> str:
    answered = run.clients.answers.by_type["ok"]
    return (
        f"{len(run.cluster.living())} replicas up, leader {run.cluster.leader or 'unknown'}, "
        f"{run.clients.sent} requests sent, {answered} answered, {run.clients.in_flight} in flight, "
        f"{run.router.traffic.total} messages"
    )
