"""The speed of scrubs and comparisons: low in the background, and as high as the load allows for an operator.

`requests` is the number of client requests at all nodes between two health reports.

`typed-raft scrub` sends `RAFT SCRUB`, which replies like `RAFT MEMBERS`, to one node at a time. Without clients, it
runs both checks faster. It does not speed up the comparison while a reachable member lags or is unhealthy.
"""

from typing import Final

BUSY_REQUESTS: Final = 50
"""The load from which the cluster counts as busy."""

BUSY_PAUSE_FACTOR: Final = 100
IDLE_PAUSE_FACTOR: Final = 9
BUSY_SLICE_RECORDS: Final = 600
IDLE_SLICE_RECORDS: Final = 2_500

AWAITED_TIME_SHARE: Final = 0.8
AWAITED_RECORDS: Final = 30_000
"""Without clients, the share of the time that a requested scrub works, and the records compared per health report."""

HALVING_REQUESTS: Final = 10
"""The load at which a requested check runs at half of its full speed."""


def background_pause_factor(requests: int) -> float:
    """Return the pause after a step of a scrub, as a multiple of the step's CPU time."""
    return BUSY_PAUSE_FACTOR if requests >= BUSY_REQUESTS else IDLE_PAUSE_FACTOR


def awaited_pause_factor(requests: int) -> float:
    """Return the pause after a step of a requested scrub, as a multiple of its duration with the waits for the disk."""
    return _slowdown(requests) / AWAITED_TIME_SHARE - 1


def slice_records(requests: int) -> int:
    """Return the number of records that a comparison hashes at once, which it does once per health report."""
    return BUSY_SLICE_RECORDS if requests >= BUSY_REQUESTS else IDLE_SLICE_RECORDS


def extra_slices(requests: int) -> int:
    """Return the number of further slices per health report in a requested comparison."""
    return max(0, int(AWAITED_RECORDS / _slowdown(requests)) // slice_records(requests) - 1)


def _slowdown(requests: int) -> float:
    return 1 + requests / HALVING_REQUESTS
