"""The input loop: commands from a terminal, a lesson, a file or a pipe."""

import signal
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from simulator.play.background import in_background
from simulator.play.language import CommandError, completions
from simulator.play.lesson import Lesson, is_comment
from simulator.play.real import RealCluster
from simulator.play.session import Session
from util.terminal import as_text

PROMPT: Final = "raft> "
_STRAYED: Final = "Your own commands have changed the run, so the lesson may not go as it says."


class _LineCancelledError(Exception):
    """Ctrl-C at the prompt. `KeyboardInterrupt` stands for SIGTERM and SIGHUP, which end the session."""


def show(*lines: str) -> None:
    """Print lines that may contain the text of a user or a replica."""
    for line in lines:
        print(as_text(line), flush=True)


class Prompt:
    """Feeds a session with commands until it ends, and prints their output."""

    def __init__(self, session: Session) -> None:
        self._session: Final = session
        self._is_reading = False

    def run_script(self, lines: Iterable[str]) -> bool:
        """Echo and execute lines. Return False if a command was refused; the later ones still run."""
        numbered, is_valid = enumerate(lines, 1), True
        while self._continues():
            with in_background(self._session.idle):
                number, line = next(numbered, (0, ""))
            if not number:
                break
            line = line.strip()
            show(line if is_comment(line) else PROMPT + line)
            is_valid &= self._execute(line, f"Line {number}: ")
        return is_valid

    def run_terminal(self, lines: Iterable[str]) -> None:
        """Read commands until Ctrl-D or `quit`. An empty line runs the next command of the lesson in `lines`."""
        self._enable_editing()
        lesson, shown = Lesson(lines, self._session), 0
        before = signal.signal(signal.SIGINT, self._interrupt)
        try:
            while self._continues():
                comments = [*filter(is_comment, lesson.lines[shown : lesson.position])]
                show(*comments, *[_STRAYED] * (any(comments) and lesson.has_strayed))
                shown, offered = max(shown, lesson.position + 1), lesson.offered
                try:
                    line = self._read(f"[Enter: {offered}] {PROMPT}" if offered else PROMPT).strip() or offered
                except _LineCancelledError:
                    show("", "Type `quit` or press Ctrl-D to exit.")
                except UnicodeDecodeError:
                    show("The line is not valid text in the terminal's encoding.")
                else:
                    line = lesson.adopt(line)
                    is_refused = not self._execute(line)
                    lesson.follow(line, is_refused=is_refused)
                    if is_refused and line == lesson.offered and lesson.has_strayed:
                        show(f"{_STRAYED} `undo` takes them back.")
        except EOFError:
            show("")
        finally:
            signal.signal(signal.SIGINT, before)

    def _continues(self) -> bool:
        show(*self._session.cluster.transcript.take())
        return not (self._session.has_quit or self._session.cluster.run.over)

    def _execute(self, line: str, place: str = "") -> bool:
        show(*self._session.cluster.transcript.take())
        try:
            show(*self._session.execute(line))
        except CommandError as error:
            print(as_text(f"{place}{error}"), file=sys.stderr)
            return False
        return True

    def _read(self, prompt: str) -> str:
        with in_background(self._session.idle):
            try:
                self._is_reading = True
                return input(prompt)
            finally:
                self._is_reading = False

    def _interrupt(self, _number: int, _frame: object) -> None:
        """Cancel the line or a real wait. A command in virtual time is short, and must complete to be repeatable."""
        if self._is_reading:
            self._is_reading = False
            raise _LineCancelledError
        if isinstance(self._session.cluster, RealCluster):
            self._session.cluster.is_interrupted = True

    def _enable_editing(self) -> None:
        with suppress(ImportError):
            import readline  # noqa: PLC0415  # some Pythons lack it

            def complete(start: str, number: int) -> str | None:
                before = readline.get_line_buffer()[: readline.get_begidx()]
                return [*completions(before, start, self._session.cluster.replicas), None][number]

            is_libedit = "EditLine" in getattr(readline, "_READLINE_LIBRARY_VERSION", "")  # as on macOS
            readline.set_completer(complete)
            readline.parse_and_bind("bind ^I rl_complete" if is_libedit else "tab: complete")
