"""The memory, threads, open files and disk space of processes over time, and a check that they do not grow."""

import statistics
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple


class Usage(NamedTuple):
    """The resources of a process and its children. `data_mb` is its directory without the audit trail."""

    memory_mb: float
    threads: float
    open_files: float
    data_mb: float
    trail_mb: float

    @classmethod
    def of(cls, pid: int | None, directory: Path | None = None) -> Usage:
        """Measure a running process, and its directory if it has one. Linux only."""
        measured = [_measure(pid)]
        for child in children_of(pid):
            with suppress(OSError):  # the child has just ended
                measured.append(_measure(child))
        memory, threads, open_files = map(sum, zip(*measured, strict=True))
        if directory is None:
            return cls(memory, threads, open_files, data_mb=0, trail_mb=0)
        trail = directory / "trail"
        data_mb = _size_mb(path for path in directory.rglob("*") if trail not in path.parents)
        return cls(memory, threads, open_files, data_mb, trail_mb=_size_mb(trail.rglob("*")))

    @classmethod
    def median(cls, samples: Sequence[Usage]) -> Usage:
        """Return the median of each resource."""
        return cls(*map(statistics.median, zip(*samples, strict=True)))


GROWTH_MAX: Final = Usage(memory_mb=2, threads=0, open_files=2, data_mb=2, trail_mb=2)
"""The growth that still counts as flat. Open files include the clients' short connections."""


def growth(before: Usage, after: Usage) -> Iterator[str]:
    """Yield a message for each resource that grew by more than `GROWTH_MAX`."""
    for name, first, last, allowed in zip(Usage._fields, before, after, GROWTH_MAX, strict=True):
        if last - first > allowed:
            yield f"{name} grew from {first:.1f} to {last:.1f}"


def children_of(pid: int | None) -> list[str]:
    """Return the IDs of a process's children; none without /proc."""
    found = []
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):  # the thread has just ended
            found += children.read_text().split()
    return found


def cpu_s(pid: int | str | None) -> float:
    """Return the CPU seconds of a process's running threads; 0 without /proc."""
    total_ns = 0
    for thread in Path(f"/proc/{pid}/task").glob("*/schedstat"):
        with suppress(OSError):  # the thread has just ended
            total_ns += int(thread.read_text("ascii").split()[0])
    return total_ns / 1e9


def memory_mb(pid: int | str | None, field: str = "VmRSS") -> float:
    """Return the resident memory of a process, or with `VmHWM` its peak. A process that has exited has none."""
    return int(_status(pid).get(field, "0").split()[0]) * 1024 / 1e6


def wake_ups(pid: int | None) -> int:
    """Return the voluntary context switches of a process's running threads; 0 without /proc."""
    total = 0
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        with suppress(OSError):  # the thread has just ended
            total += int(_status(f"{pid}/task/{thread.name}")["voluntary_ctxt_switches"])
    return total


def _status(pid: int | str | None) -> dict[str, str]:
    return dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())


def _measure(pid: int | str | None) -> tuple[float, float, float]:
    return memory_mb(pid), int(_status(pid)["Threads"]), len(list(Path(f"/proc/{pid}/fd").iterdir()))


def _size_mb(paths: Iterable[Path]) -> float:
    total = 0
    for path in paths:
        with suppress(FileNotFoundError):  # the process has just removed it
            total += path.stat().st_size
    return total / 1e6
