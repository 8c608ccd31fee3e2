"""The trail directory of a run, which all of its replicas derive without coordination."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

VARIABLE: Final = "RAFT_TRAIL"


def run_directory(environment: Mapping[str, str], working_directory: Path) -> Path:
    """Return the directory in `RAFT_TRAIL`, or by default one under `runs/` that is named after the parent process.

    All replicas of a run are children of one simulator. The name has its process ID and, because IDs are reused, its
    start time.
    """
    named = environment.get(VARIABLE, "")
    if named:
        return Path(named)
    parent = os.getppid()
    started = _start_tick(parent)
    name = f"run-{parent}" if started is None else f"run-{parent}-{started}"
    return working_directory / "runs" / name


def _start_tick(process: int) -> str | None:
    """Return the start time of a process in clock ticks since boot, or None on a system without /proc."""
    try:
        status = Path(f"/proc/{process}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return None
    after_name = status.rpartition(")")[2].split()
    return after_name[19] if len(after_name) > 19 else None
