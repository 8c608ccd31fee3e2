"""The records that explain a slow or failed round of the fault test."""

import shutil
import tempfile
import time
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from tests.harness.nodes import Node


class RoundEvidence:
    """Collects timed notes, and saves them with the logs and the trails. Any thread may add a note."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.directory: Path | None = None
        """The directory of the saved rounds, which outlasts the run. It is created with the first."""
        self._nodes: Final = nodes
        self._notes: Final[list[tuple[float, str]]] = []

    def note(self, text: str, ago_s: float = 0.0) -> None:
        """Record something that began `ago_s` seconds ago."""
        self._notes.append((time.time() - ago_s, text))

    def save(self, name: str, reasons: Iterable[str], other_logs: Mapping[str, str]) -> Path:
        """Write a folder with the reasons and the notes in `times.txt`, all logs, and the nodes' trails; return it."""
        self.directory = self.directory or Path(tempfile.mkdtemp(prefix="typed-raft-rounds-"))
        folder = self.directory / name
        (folder / "trails").mkdir(parents=True)
        notes = (f"{datetime.fromtimestamp(at, UTC):%H:%M:%S.%f}Z {text}" for at, text in sorted(self._notes))
        (folder / "times.txt").write_text("\n".join((*reasons, "", *notes, "")), "utf-8")
        for process, log in {**{node.directory.name: node.output for node in self._nodes}, **other_logs}.items():
            (folder / f"{process}.log").write_text(log, "utf-8")
        for node in self._nodes:
            for path in (node.directory / "trail").glob("*"):
                shutil.copy(path, folder / "trails")
        return folder
