"""The progress display of long commands. Its bar appears only if standard error is a terminal."""

import sys
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from types import TracebackType
from typing import Final, Self

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeRemainingColumn

from util.terminal import as_line, unescaped

LINE_INTERVAL_S: Final = 5.0
_ITEMS_PER_UPDATE: Final = 1000


class ProgressBar:
    """One line that shows the current step of a command, and disappears at the end."""

    def __init__(self, *, shares_terminal: bool = False) -> None:
        """With `shares_terminal`, the command writes to standard output meanwhile; a terminal then shows only that."""
        self._is_shown: Final = sys.stderr.isatty() and not (shares_terminal and sys.stdout.isatty())
        self._display: Final = Progress(
            TextColumn("{task.description}", markup=False),
            BarColumn(),
            TextColumn("{task.fields[amount]}"),
            TimeRemainingColumn(),
            console=Console(file=unescaped(sys.stderr)),
            transient=True,
            redirect_stdout=False,
        )
        self._task: TaskID | None = None
        self._title = ""
        self._line_at = time.monotonic()

    def __enter__(self) -> Self:
        if self._is_shown:
            self._display.start()
        return self

    def __exit__(self, kind: type | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if self._is_shown:
            self._display.stop()

    def show(self, title: str, done: int, total: int | None, *, is_bytes: bool = False) -> None:
        """Show that `done` of `total` items or bytes are done in the step `title`."""
        numbers = (f"{each / 1e6:,.1f} MB" if is_bytes else f"{each:,}" for each in (done, total) if each is not None)
        if self._is_shown:
            self._update(title, done, total, " of ".join(numbers))

    def show_count(self, title: str, done: int) -> None:
        """Show that `done` items are done in the step `title`. Without a terminal, write a line now and then."""
        self._show_amount(title, done, None, f"{done:,}")

    def show_percent(self, title: str, percent: int | None) -> None:
        """Show the share of the step `title` that is done, if known. Without a terminal, write a line now and then."""
        self._show_amount(title, percent or 0, 100, "" if percent is None else f"{percent}%")

    def _show_amount(self, title: str, done: int, total: int | None, amount: str) -> None:
        if self._is_shown:
            self._update(title, done, total, amount)
        elif time.monotonic() >= self._line_at + LINE_INTERVAL_S:
            self._line_at = time.monotonic()
            sys.stderr.write(f"{title}: {amount or 'waiting'}\n")

    def _update(self, title: str, done: int, total: int | None, amount: str) -> None:
        if self._task is None or title != self._title:
            if self._task is not None:
                self._display.remove_task(self._task)
            self._task, self._title = self._display.add_task(as_line(title), total=total, amount=amount), title
        self._display.update(self._task, completed=done, amount=amount)

    def counting[T](self, title: str, items: Iterable[T], total: int | None = None) -> Iterator[T]:
        """Yield `items`, and show their number."""
        rest, done = iter(items), 0
        for first in rest if self._is_shown else ():
            self.show(title, done, total)
            yield first
            yield from islice(rest, _ITEMS_PER_UPDATE - 1)
            done += _ITEMS_PER_UPDATE
        yield from rest
