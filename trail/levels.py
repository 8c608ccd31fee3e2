"""The levels of the trail and of the records printed to stderr, and their environment variables."""

import logging
from collections.abc import Mapping
from typing import Final, Literal, TypeAlias, get_args

from trail.errors import TrailError

Level: TypeAlias = Literal["off", "events", "full"]
LEVELS: Final[tuple[Level, ...]] = get_args(Level)
"""Trail levels: `off` writes nothing, `events` the named events, and `full` also every actor message and port call."""

DEFAULT: Final[Level] = "full"

LEVEL_NUMBERS: Final = {
    "debug": logging.DEBUG,
    "info": logging.INFO,
    "warning": logging.WARNING,
    "error": logging.ERROR,
    "critical": logging.CRITICAL,
}
"""The log level of each of a logger's methods."""

NOTHING: Final = logging.CRITICAL + 1
"""A log level that no record reaches."""

LOG_LEVELS: Final[Mapping[Level, int]] = {"off": NOTHING, "events": logging.INFO, "full": logging.DEBUG}
"""The lowest log level that each trail level writes."""

LEVEL_VARIABLE: Final = "RAFT_TRAIL_LEVEL"
LOG_VARIABLE: Final = "RAFT_LOG"

_PRINTED: Final = {"": NOTHING, "info": logging.INFO, "debug": logging.DEBUG}


def level_from(environment: Mapping[str, str]) -> Level:
    """Read the trail level from `RAFT_TRAIL_LEVEL`; raises TrailError if it is invalid."""
    named = environment.get(LEVEL_VARIABLE, "") or DEFAULT
    for level in LEVELS:
        if level == named:
            return level
    raise TrailError(f"{LEVEL_VARIABLE} must be one of {', '.join(LEVELS)}, not {named[:40]!r}.")


def printed_level_from(environment: Mapping[str, str]) -> int:
    """Read the lowest log level that is printed from `RAFT_LOG`; raises TrailError if it is invalid."""
    named = environment.get(LOG_VARIABLE, "")
    if (level := _PRINTED.get(named.strip().lower())) is None:
        raise TrailError(f"{LOG_VARIABLE} must be info or debug, not {named[:40]!r}.")
    return level


def needs_deliveries(level: Level, environment: Mapping[str, str]) -> bool:
    """Return True if deliveries and port calls are written or printed, so that the actors must be recorded."""
    return min(LOG_LEVELS[level], printed_level_from(environment)) <= logging.DEBUG
