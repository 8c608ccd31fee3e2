"""The monotonic clock that all timeouts and leases of a node use."""

import sys
import time
from typing import Final

from messages.ids import Instant

_CLOCK: Final = time.CLOCK_BOOTTIME if sys.platform == "linux" else time.CLOCK_MONOTONIC
"""A monotonic clock that keeps running during system suspend, unlike `time.monotonic` on Linux and macOS.

A suspended leader would otherwise trust a lease that has expired (thesis §6.4.1). The clock may still stop while a
hypervisor pauses the machine, as kvm-clock does: only lease reads and `READONLY` rely on it running.
"""


def now() -> Instant:
    """Return the node's monotonic time in seconds."""
    return Instant(time.clock_gettime(_CLOCK))
