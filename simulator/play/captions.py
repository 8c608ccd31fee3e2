"""The comments of a lesson or a script, which a session's trail records as the captions of its page."""

from collections import deque
from collections.abc import Iterable
from typing import Final

from simulator.network.observer import RunObserver
from simulator.play.language import NOT_IN_HISTORY, name_of

SAVED: Final = "# Run with: "
"""The start of a saved session, whose first comment is no caption."""
_STRAYED: Final = "From here on, the run differs from its script, whose further comments are left out."


class Captions:
    """Follows the commands of a session through its script, up to the first other one: later comments may be false."""

    def __init__(self, script: Iterable[str], observer: RunObserver) -> None:
        self._observer: Final = observer
        self._steps: Final = deque[tuple[list[str], str]]()
        """The commands that are still to come, each after its comments. The last command is empty."""
        comments: list[str] = []
        for line in map(str.strip, script):
            if (name := name_of(line)) in NOT_IN_HISTORY:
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
        """Record a note for each paragraph before `command`. "" stands for the end."""
        fitting = {command} if name_of(command) == "profile" else {command, ""}  # the script's end, in its cluster
        if self._steps and self._steps[0][1] in fitting:
            for paragraph in "\n".join(self._steps.popleft()[0]).split("\n\n"):
                if words := paragraph.split():
                    self._observer.noted(f"# {' '.join(words)}")
        elif command:
            if any(any(comments) for comments, _ in self._steps):
                self._observer.noted(f"# {_STRAYED}")
            self._steps.clear()
