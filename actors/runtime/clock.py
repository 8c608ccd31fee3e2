"""The monotonic clock that all timeouts and leases of a node use."""

import sys
import time

from messages.ids import Instant


def now() -> Instant:
    """Return the node's monotonic time in seconds. Unlike `time.monotonic`, it keeps running during system suspend.

    A suspended leader would otherwise trust a lease that has expired (thesis §6.4.1). The clock may still stop while a
    hypervisor pauses the machine, as kvm-clock does: only lease reads and `READONLY` rely on it running.
    """
    if sys.platform == "linux":
        seconds = time.clock_gettime(time.CLOCK_BOOTTIME)
    elif hasattr(time, "clock_gettime"):
        seconds = time.clock_gettime(time.CLOCK_MONOTONIC)
    else:  # Windows, where only simulations and replays run
        seconds = time.monotonic()
    return Instant(seconds)
