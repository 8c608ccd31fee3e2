"""A deterministic measure of the work that commands do, because actors have no clock."""

import threading
from typing import Final

BYTES_PER_UNIT: Final = 1024
"""Number of bytes whose copying counts as one unit of work."""


class WorkMeter(threading.local):
    """The units of work done on this thread. Only the difference between two readings in one handler has a meaning.

    A unit is one visit to a key or member, which takes roughly a microsecond.
    """

    units = 0


WORK: Final = WorkMeter()
