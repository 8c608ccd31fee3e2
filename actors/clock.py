"""The monotonic clock that all timeouts and leases of a node use."""

import sys
import time
from functools import partial

from messages.ids import Instant

if sys.platform == "linux":
    _read = partial(time.clock_gettime, time.CLOCK_BOOTTIME)
elif hasattr(time, "clock_gettime"):
    _read = partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:  # Windows, where only simulations and replays run
    _read = partial(time.monotonic)
"""A monotonic clock that keeps running during system suspend, unlike `time.monotonic` on Linux and macOS.

A suspended leader would otherwise trust a lease that has expired (thesis §6.4.1). The clock may still stop while a
hypervisor pauses the machine, as kvm-clock does: only lease reads and `READONLY` rely on it running.
"""


def now() -> Instant:
    """Return the node's monotonic time in seconds."""
    return Instant(_read())
