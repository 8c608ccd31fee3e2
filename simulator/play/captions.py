"""The comments of a lesson or a script, which a session's trail records as the captions of its page."""

from collections import deque
from collections.abc import Iterable
from typing import Final

from simulator.network.observer import RunObserver
from simulator.play.language import name_of

SAVED: Final = "# Run with: "
"""The start of a saved session, whose first comment is no caption."""
_NOT_IN_HISTORY: Final = ("", "status", "logs", "help", "save", "page", "quit")


class Captions:
    """Follows the commands of a session through its script. Other commands may come in between."""

    def __init__(self, script: Iterable[str], observer: RunObserver) -> None:
        self._observer: Final = observer
        self._steps: Final = deque[tuple[list[str], str]]()
        """The commands that are still to come, each after its comments. The last command is empty."""
        comments: list[str] = []
        for line in map(str.strip, script):
            if (name := name_of(line)) in _NOT_IN_HISTORY:
                comments.append(line.lstrip("# ") if line.startswith("#") and not line.startswith(SAVED) else "")
            elif name == "undo":  # the run has neither command, so their comments are left out too
                if self._steps:
                    self._steps.pop()
                    comments = []
            else:
                self._steps.append((comments, line))
                comments = []
        self._steps.append((comments, ""))

    def skip(self, command: str) -> None:
        """Leave out the comments of `command`, if that is the script's next."""
        if self._steps[0][1] == command:
            self._steps.popleft()

    def before(self, command: str) -> None:
        """Record a note for each paragraph before `command`, if that is the script's next. "" stands for the end."""
        if self._steps and self._steps[0][1] == command:
            for paragraph in "\n".join(self._steps.popleft()[0]).split("\n\n"):
                if words := paragraph.split():
                    self._observer.noted(f"# {' '.join(words)}")
