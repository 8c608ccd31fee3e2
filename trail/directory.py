"""The name of the trail directory of a simulator's first run."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Final

VARIABLE: Final = "RAFT_TRAIL"


def run_directory(environment: Mapping[str, str], working_directory: Path, simulator: int | None = None) -> Path:
    """Return the directory in `RAFT_TRAIL`, or by default one under `runs/` that is named after the simulator.

    `simulator` is its process ID, by default the parent's. IDs are reused, so the name also has its start time.
    """
    named = environment.get(VARIABLE, "")
    if named:
        return Path(named)
    pid = os.getppid() if simulator is None else simulator
    started = _start_tick(pid)
    name = f"run-{pid}" if started is None else f"run-{pid}-{started}"
    return working_directory / "runs" / name


def _start_tick(process: int) -> str | None:
    """Return the start time of a process in clock ticks since boot, or None on a system without /proc."""
    try:
        status = Path(f"/proc/{process}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return None
    after_name = status.rpartition(")")[2].split()
    return after_name[19] if len(after_name) > 19 else None
