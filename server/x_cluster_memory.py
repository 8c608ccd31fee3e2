"""How much memory there is: the container's limit, where there is one, else the machine's."""

import os
from pathlib import Path
from typing import Final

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
