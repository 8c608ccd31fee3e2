"""The audit trail writer: JSON lines, one file per replica, one directory per run. Writing never blocks the caller.

The `audit` package reads trails. `trail/audit.py` has the structlog loggers that produce the records.
"""

from typing import TYPE_CHECKING

from trail.directory import run_directory
from trail.errors import TrailError
from trail.levels import LEVELS, Level, level_from
from trail.rotation import Rotation, rotation_from
from util.lazy_imports import lazy_attributes

if TYPE_CHECKING:
    from trail.audit import audit_log
    from trail.direct import DirectTrail
    from trail.records import Did, Event, Opening, Payloads, Took, Traced
    from trail.writer import Trail
else:  # `node.py` checks its options and sends its hello before it imports structlog
    __getattr__ = lazy_attributes(
        __name__,
        {
            "trail.audit": ("audit_log",),
            "trail.direct": ("DirectTrail",),
            "trail.records": ("Did", "Event", "Opening", "Payloads", "Took", "Traced"),
            "trail.writer": ("Trail",),
        },
    )

__all__ = [
    "LEVELS",
    "Did",
    "DirectTrail",
    "Event",
    "Level",
    "Opening",
    "Payloads",
    "Rotation",
    "Took",
    "Traced",
    "Trail",
    "TrailError",
    "audit_log",
    "level_from",
    "rotation_from",
    "run_directory",
]
