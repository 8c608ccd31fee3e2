"""Lessons: scripts whose comments explain their commands, and the reader's place in one."""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

LESSONS: Final = {
    name: Path(__file__).with_name("lessons") / f"{name}.txt"
    for name in ("election", "minority", "repair", "figure-8", "split-vote", "pre-vote")
}


def is_comment(line: str) -> bool:
    """Return True if a line of a script has no command."""
    return not line or line.startswith("#")


class Lesson:
    """The lines of a lesson, and the position of its next command, which moves back with `undo`."""

    def __init__(self, lines: Iterable[str]) -> None:
        self.lines: Final = [line.strip() for line in lines]
        self.position = self._command_from(0)
        self.taken: Final[dict[int, int]] = {}
        """The position of each command that is in the session's history, by its place there."""

    @property
    def offered(self) -> str:
        """The next command; empty at the end."""
        return "".join(self.lines[self.position : self.position + 1])

    def follow(self, line: str, before: int, after: int) -> None:
        """Note that `line` was executed, and has changed the length of the history from `before` to `after`."""
        undone = self.taken.pop(after, self.position)
        if line == self.offered:  # the lesson goes on, even if its command is `undo`
            if after > before:
                self.taken[before] = self.position
            self.position = self._command_from(self.position + 1)
        else:
            self.position = undone

    def _command_from(self, start: int) -> int:
        return next((at for at in range(start, len(self.lines)) if not is_comment(self.lines[at])), len(self.lines))
