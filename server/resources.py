"""Memory management of a node: garbage collector and allocator tuning, and the default memory limit.

By default, Python's collector scans all objects many times an hour, and each scan pauses the node: 0.1 s with a million
sorted-set members. Reference counting frees almost everything. Only reference cycles need the collector, such as an
exception with its traceback, and those are short-lived. So objects that survive a collection are frozen, and rescanned
only once an hour. The young generations keep Python's thresholds: collecting them more rarely makes writes no faster.
"""

import ctypes
import gc
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

_YOUNG: Final = 700
_MIDDLE: Final = 10
"""Python's default thresholds for the two young generations."""

_NEVER: Final = 2**31 - 1

FULL_COLLECTION_S: Final = 3600.0
"""Seconds between full collections. A client that disconnects mid-request leaves a few kilobytes of garbage
until then.
"""


def tune_gc() -> None:
    """Freeze all existing objects, and disable automatic collection of the oldest generation."""
    gc.freeze()
    gc.set_threshold(_YOUNG, _MIDDLE, _NEVER)


def collect_recent() -> None:
    """Collect the objects created since the last call, and freeze the survivors. Best called between requests."""
    gc.collect()
    gc.freeze()


def collect_all() -> None:
    """Collect all objects, to free the reference cycles that were frozen while they were still in use."""
    gc.unfreeze()
    collect_recent()


_M_ARENA_MAX: Final = -8
"""The parameter of glibc's `mallopt` for the maximum number of heaps."""


def use_one_heap() -> None:
    """Make all threads allocate from one heap. Call this before any thread starts.

    By default, glibc gives each thread its own heap, and memory that is freed there serves no other thread. Values are
    allocated by whichever thread loads, receives or executes them, so a node would keep the peak of each thread. The
    GIL serializes most allocations anyway.
    """
    if sys.platform == "linux" and "MALLOC_ARENA_MAX" not in os.environ:
        mallopt = getattr(ctypes.CDLL(None), "mallopt", None)  # musl has none, and only one heap
        if mallopt is not None:
            mallopt(_M_ARENA_MAX, 1)


_OWN_CGROUPS: Final = Path("/proc/self/cgroup")
_CGROUPS: Final = Path("/sys/fs/cgroup")


_BASE_BYTES: Final = 100_000_000
_SHARE: Final = (2, 5)
"""The sizing rule: a node needs `_BASE_BYTES` for itself and its clients, and data may use this fraction of the rest.
A node that installs a snapshot briefly holds all records twice.
"""
_LIMIT_BYTES_MIN: Final = 10_000_000
"""The default on a machine that is too small for the rule."""


def memory_limit() -> int:
    """Return the default memory limit for data in bytes: the most that fits the cgroup's or the machine's memory."""
    available = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    for path in _limit_files():
        if (text := _read(path)).isdigit():
            available = min(available, int(text))
    part, whole = _SHARE
    return max((available - _BASE_BYTES) * part // whole, _LIMIT_BYTES_MIN)


def _limit_files() -> Iterator[Path]:
    """Yield the files that may limit this process's memory: those of its cgroup and all ancestors, in v2 and v1.

    A container may see its own cgroup as the root of the mount, while its path is still that of the host.
    """
    own = {"": "/", "memory": "/"}
    for line in _read(_OWN_CGROUPS).splitlines():
        controllers, _, path = line.partition(":")[2].partition(":")
        own.update(dict.fromkeys(controllers.split(","), path))
    for controller, name in (("", "memory.max"), ("memory", "memory.limit_in_bytes")):
        group = Path(own[controller].lstrip("/"))
        yield from (_CGROUPS / controller / each / name for each in (group, *group.parents))


def _read(path: Path) -> str:
    try:
        return os.fsdecode(path.read_bytes()).strip()
    except OSError:
        return ""
