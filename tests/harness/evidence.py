"""The records that explain a long wait or a failure afterwards: timed notes, logs and trails."""

import shutil
import tempfile
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

LONG_WAIT_S: Final = 4.0
"""Seconds within which a node replies, if only with an error, unless it is paused or a node is busy."""

NOTES_MAX: Final = 200_000
"""Maximum number of notes; the oldest are dropped first."""


def time_of_day(ago_s: float = 0.0) -> str:
    """Return the time `ago_s` seconds ago, as the logs write it."""
    return f"{datetime.fromtimestamp(time.time() - ago_s, UTC):%Y-%m-%dT%H:%M:%S.%f}Z"


class Evidence:
    """Collects timed notes, and saves them with the logs and the trails. Any thread may add a note."""

    def __init__(self) -> None:
        self.long_waits: Final[list[tuple[float, str]]] = []
        """The seconds and the description of each wait of `LONG_WAIT_S` or more."""
        self.crashes: Final[list[str]] = []
        """A description of each exit of a node with an error."""
        self._notes: Final[deque[str]] = deque(maxlen=NOTES_MAX)
        self._saved_in: Path | None = None

    def clear(self) -> None:
        """Begin a new run."""
        self.long_waits.clear()
        self.crashes.clear()
        self._notes.clear()
        self._saved_in = None

    def note(self, text: str, ago_s: float = 0.0) -> None:
        """Record something that began `ago_s` seconds ago."""
        self._notes.append(f"{time_of_day(ago_s)} {text}")

    def note_wait(self, what: str, seconds: float) -> None:
        """Record a wait that has just ended, if it was long."""
        if seconds >= LONG_WAIT_S:
            self._notes.append(text := f"{time_of_day(seconds)} waited {seconds:.2f} s: {what}")
            self.long_waits.append((seconds, text))

    def save(self, directory: Path, name: str, reasons: Iterable[str]) -> Path:
        """Write a folder that outlasts the run, and return it.

        It has the reasons and the notes in `times.txt`, all logs below `directory`, and each cluster's `trails`.
        """
        self._saved_in = self._saved_in or Path(tempfile.mkdtemp(prefix="typed-raft-evidence-"))
        (folder := self._saved_in / name).mkdir()
        (folder / "times.txt").write_text("\n".join((*reasons, "", *sorted(self._notes.copy()), "")), "utf-8")
        copies = {path: path.parent for path in directory.rglob("*.log")}
        copies |= {path: path.parents[2] / "trails" for path in directory.rglob("*/trail/*.jsonl")}
        for path, place in copies.items():
            if path.is_file() and self._saved_in not in path.parents:
                (target := folder / place.relative_to(directory)).mkdir(parents=True, exist_ok=True)
                with suppress(FileNotFoundError):  # a running process has just removed it
                    shutil.copy(path, target)
        return folder


EVIDENCE: Final = Evidence()
"""The evidence of this process's run. `Nodes`, `Faults` and `Load` add to it, and the runner saves it."""
