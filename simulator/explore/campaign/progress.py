"""Progress display of a campaign: a live panel on a terminal, periodic lines otherwise."""

import sys
from collections.abc import Callable
from itertools import batched
from typing import Final, Protocol, TextIO

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.panel import Panel
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from simulator.explore.campaign.summary import Failure, Summary
from simulator.explore.campaign.summary_text import status_line

_DRAW_EVERY_S: Final = 0.25
_LINE_EVERY_S: Final = 5.0
_FAULTS_IN_A_ROW: Final = 4


class Progress(Protocol):
    """Interface of a campaign's progress display."""

    def poll(self) -> None:
        """Refresh the display if a refresh is due. The campaign calls this frequently."""

    def failed(self, failure: Failure) -> None:
        """Report a failing seed immediately."""

    def close(self) -> None:
        """Stop the display at the end of the campaign."""


class LiveProgress:
    """Progress display for terminals: a live panel, with failures printed above it."""

    def __init__(
        self, summary: Summary, clock: Callable[[], float], seconds: float | None, console: Console | None = None
    ) -> None:
        self._summary: Final = summary
        self._clock: Final = clock
        self._seconds: Final = seconds
        self._begun_at: Final = clock()
        self._drawn_at = self._begun_at - _DRAW_EVERY_S
        self._live: Final = Live(console=console, auto_refresh=False, transient=True)
        self._live.start()

    def poll(self) -> None:
        """Redraw the panel, at most four times per second."""
        now = self._clock()
        if now - self._drawn_at >= _DRAW_EVERY_S:
            self._drawn_at = now
            self._live.update(self.render(now - self._begun_at), refresh=True)

    def failed(self, failure: Failure) -> None:
        """Print the failure above the panel."""
        self._live.console.print(Text(_failure_line(failure), style="red"))

    def close(self) -> None:
        """Remove the panel from the terminal."""
        self._live.stop()

    def render(self, wall_s: float) -> RenderableType:
        """Build the panel as of `wall_s` seconds after the start."""
        summary = self._summary
        total, done = _extent(summary, self._seconds, wall_s)
        line = Table.grid(padding=(0, 1), expand=True)
        line.add_column(ratio=1)
        line.add_column(justify="right")
        line.add_row(ProgressBar(total=total, completed=min(done, total)), _done(summary, self._seconds, wall_s))
        standing = status_line(
            seeds=summary.seeds, wall_s=wall_s, virtual_s=summary.virtual_s, failures=summary.failures
        )
        style = "bold red" if summary.failures else ""
        return Panel(Group(line, Text(standing, style=style), _faults(summary)), title="explore", border_style="dim")


class PlainProgress:
    """Progress display for pipes and logs: one line every five seconds."""

    def __init__(
        self, summary: Summary, clock: Callable[[], float], seconds: float | None, out: TextIO | None = None
    ) -> None:
        self._summary: Final = summary
        self._clock: Final = clock
        self._seconds: Final = seconds
        self._out: Final = out or sys.stdout
        self._begun_at: Final = clock()
        self._next_at = self._begun_at + _LINE_EVERY_S

    def poll(self) -> None:
        """Print a progress line if one is due."""
        now = self._clock()
        if now >= self._next_at:
            self._next_at = now + _LINE_EVERY_S
            summary, wall_s = self._summary, now - self._begun_at
            standing = status_line(
                seeds=summary.seeds, wall_s=wall_s, virtual_s=summary.virtual_s, failures=summary.failures
            )
            self._print(f"{_done(summary, self._seconds, wall_s)}: {standing}")

    def failed(self, failure: Failure) -> None:
        """Print the failure as one line."""
        self._print(_failure_line(failure))

    def close(self) -> None:
        """Do nothing: plain output needs no cleanup."""

    def _print(self, line: str) -> None:
        self._out.write(line + "\n")
        self._out.flush()


def _failure_line(failure: Failure) -> str:
    return f"FAILED  seed {failure.seed}: {failure.title}: {failure.sentence}"


def _extent(summary: Summary, seconds: float | None, wall_s: float) -> tuple[float, float]:
    """Return the total and the completed work: in seconds if there is a time limit, else in seeds."""
    if seconds is not None:
        return seconds, wall_s
    return summary.planned or 1, summary.seeds


def _done(summary: Summary, seconds: float | None, wall_s: float) -> str:
    if seconds is not None:
        return f"{summary.seeds:,} seeds in {wall_s:.0f} of {seconds:.0f} s"
    return f"{summary.seeds:,} of {summary.planned or 0:,} seeds"


def _faults(summary: Summary) -> RenderableType:
    """Build a table of the faults injected so far, by kind."""
    table = Table.grid(padding=(0, 2))
    cells = [f"{count:,} {kind}" for kind, count in sorted(summary.faults.items())]
    for row in batched(cells, _FAULTS_IN_A_ROW, strict=False):
        table.add_row(*(Text(cell, style="dim") for cell in row))
    return table
