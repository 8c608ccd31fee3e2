"""The audit trail writer: JSON lines, one file per replica, one directory per run. Writing never blocks the caller.

The `audit` package reads trails. `trail/audit.py` has the structlog loggers that produce the records.
"""

from trail.audit import audit_log
from trail.direct import DirectTrail
from trail.directory import run_directory
from trail.errors import TrailError
from trail.levels import LEVELS, Level, level_from
from trail.records import Did, Event, Opening, Payloads, Took, Traced
from trail.rotation import Rotation, rotation_from
from trail.writer import Trail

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
