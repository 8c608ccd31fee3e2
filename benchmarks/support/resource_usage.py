"""The memory, threads, open files and disk space of nodes over time, and a check that they do not grow."""

import statistics
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.support.nodes import Node


class Usage(NamedTuple):
    """The resources of one node. `data_mb` is its directory without the audit trail."""

    memory_mb: float
    threads: float
    open_files: float
    data_mb: float
    trail_mb: float

    @classmethod
    def of(cls, node: Node) -> "Usage":
        """Measure a running node. Linux only."""
        process, trail = Path(f"/proc/{node.pid}"), node.directory / "trail"
        status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
        return cls(
            memory_mb=int(status["VmRSS"].split()[0]) * 1024 / 1e6,
            threads=int(status["Threads"]),
            open_files=len(list((process / "fd").iterdir())),
            data_mb=_size_mb(path for path in node.directory.rglob("*") if trail not in path.parents),
            trail_mb=_size_mb(trail.rglob("*")),
        )

    @classmethod
    def median(cls, samples: Sequence["Usage"]) -> "Usage":
        """Return the median of each resource."""
        return cls(*map(statistics.median, zip(*samples, strict=True)))


GROWTH_MAX: Final = Usage(memory_mb=2, threads=0, open_files=2, data_mb=2, trail_mb=2)
"""The growth that still counts as flat. Open files include the clients' short connections."""


def growth(before: Usage, after: Usage) -> Iterator[str]:
    """Yield a message for each resource that grew by more than `GROWTH_MAX`."""
    for name, first, last, allowed in zip(Usage._fields, before, after, GROWTH_MAX, strict=True):
        if last - first > allowed:
            yield f"{name} grew from {first:.1f} to {last:.1f}"


def _size_mb(paths: Iterable[Path]) -> float:
    total = 0
    for path in paths:
        with suppress(FileNotFoundError):  # the node has just removed it
            total += path.stat().st_size
    return total / 1e6
