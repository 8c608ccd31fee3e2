"""The progress of `typed-raft grade`: a live table on a terminal, and otherwise a line per finished test."""

import sys
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.text import Text

from simulator.grading.report import Result, combined, details, result_line, rule_line
from simulator.grading.rules import Rule
from util.terminal import as_line, as_text

_STYLES: Final = {"passed": "green", "failed": "bold red", "not reached": "yellow", "not tested": "yellow"}
_SLOW_S: Final = 30.0
"""Seconds after which a running test says what it waits for. Plain output repeats that at this interval."""


class Progress:
    """Collects results, and prints a line for each on standard error."""

    def __init__(self, rules: Sequence[Rule], runs: int = 1, *, explains: bool = True) -> None:
        """Each rule is tested `runs` times. With `explains`, its first failure is explained at once."""
        self._explains: Final = explains
        self.rules: Final = rules
        self.results: Final[dict[str, Result]] = {}
        """The combined result of each rule's finished runs."""
        self._runs: Final[dict[str, list[Result]]] = {}
        self._total: Final = len(rules) * runs
        self._finished = 0
        self._began: dict[str, float] = {}
        self._notices: Final[Counter[tuple[str, float]]] = Counter()

    def show(self, running: Mapping[str, str]) -> None:
        """Display the rules that are being tested, with the status of each."""
        now = time.monotonic()
        self._began = {name: self._began.get(name, now) for name in running}
        self._draw({name: (now - began, as_line(running[name])) for name, began in self._began.items()})

    def _draw(self, running: Mapping[str, tuple[float, str]]) -> None:
        """Print a line for each slow test, given its seconds so far and its status."""
        for name, (took_s, status) in running.items():
            test = name, self._began[name]
            if status and took_s // _SLOW_S > self._notices[test]:
                self._notices[test] = int(took_s // _SLOW_S)
                print(f"{name}: after {took_s:.0f} s, {status}", file=sys.stderr, flush=True)

    def add(self, result: Result) -> None:
        """Record a finished test."""
        is_known = any(each.verdict == "failed" for each in self._runs.get(result.rule, ()))
        self._runs.setdefault(result.rule, []).append(result)
        self.results[result.rule] = combined(self._runs[result.rule])
        self._finished += 1
        self._announce(result)
        if self._explains and result.verdict == "failed" and not is_known:
            self._explain(result, as_text("".join(f"  {line}\n" for line in details(result))))

    def _explain(self, result: Result, text: str) -> None:
        del result
        print(text, file=sys.stderr, flush=True)

    def _announce(self, result: Result) -> None:
        print(f"[{self._finished}/{self._total}] {result.rule}: {result.status}", file=sys.stderr, flush=True)

    def close(self) -> None:
        """End the display."""


class LiveProgress(Progress):
    """Shows the state of every rule, and how long each running test has taken."""

    def __init__(
        self, rules: Sequence[Rule], console: Console | None = None, runs: int = 1, *, explains: bool = True
    ) -> None:
        super().__init__(rules, runs, explains=explains)
        self._live: Final = Live(console=console, auto_refresh=False, transient=True)

    def _draw(self, running: Mapping[str, tuple[float, str]]) -> None:
        """Redraw the table."""
        self._live.start()
        self._live.update(self._render(running), refresh=True)

    def _announce(self, result: Result) -> None:
        """Print nothing: the table shows the result."""

    def _explain(self, result: Result, text: str) -> None:
        """Print above the table."""
        self._live.console.print(Text.assemble((result_line(result), _STYLES["failed"]), "\n", text), soft_wrap=True)

    def close(self) -> None:
        """Remove the table from the terminal."""
        self._live.stop()

    def _render(self, running: Mapping[str, tuple[float, str]]) -> RenderableType:
        lines = [line for rule in self.rules for line in self._lines(rule, running)]
        for line in lines:
            line.no_wrap, line.overflow = True, "ellipsis"
        if len(lines) >= self._live.console.height:  # a short terminal would cut off the running tests
            lines = [line for line in lines if line.style not in {"dim", _STYLES["passed"]}]
        return Group(*lines, ProgressBar(total=self._total, completed=self._finished))

    def _lines(self, rule: Rule, running: Mapping[str, tuple[float, str]]) -> Iterator[Text]:
        took_s, status = running.get(rule.name, (0.0, ""))
        if (result := self.results.get(rule.name)) is not None:
            yield Text(result_line(result), style=_STYLES[result.verdict])
        elif rule.name in running:
            yield Text(rule_line(rule, f"{took_s:.0f} s ..."), style="cyan")
        else:
            yield Text(rule_line(rule, "waiting"), style="dim")
        if took_s >= _SLOW_S and status:
            yield Text(f"  {status}", style="cyan")
