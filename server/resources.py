"""Python's garbage collector, which would look at all that a node holds many times an hour, while everybody waits.

With a million members of sorted sets, each time takes a tenth of a second. Nearly all is freed without it, as soon as
nobody refers to it. Only what refers to itself needs it, as an error may with its traceback; and that is not old.

How much memory there is: the container's limit, where there is one, else the machine's.
"""

import gc
import os
from pathlib import Path
from typing import Final

_YOUNG: Final = 700
_MIDDLE: Final = 10
"""As Python has them."""

_NEVER: Final = 2**31 - 1

FULL_COLLECTION_S: Final = 3600.0
"""Clients that leave in the middle of a request let some kilobytes lie until then."""


def tune_gc() -> None:
    """From now on, nothing that is there is looked at, and what comes only while it is new, or by `collect_recent`."""
    gc.freeze()
    gc.set_threshold(_YOUNG, _MIDDLE, _NEVER)


def collect_recent() -> None:
    """Look at what has come since the last time, and then no more; best when nothing is worked out."""
    gc.collect()
    gc.freeze()


def collect_all() -> None:
    """Look at everything: what refers to itself, and was in use whenever this has gone on, is free by now."""
    gc.unfreeze()
    collect_recent()


_LIMITS: Final = (Path("/sys/fs/cgroup/memory.max"), Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"))


_SHARE: Final = (2, 5)
"""A node that takes another one's snapshot has all records twice for a moment, and clients need some, too."""


def memory_limit() -> int:
    """What records may take by default, in bytes."""
    available = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    for path in _LIMITS:
        try:
            text = path.read_text().strip()
        except OSError:
            continue
        if text.isdigit():
            available = min(available, int(text))
    part, whole = _SHARE
    return available * part // whole
