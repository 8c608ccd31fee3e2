"""Trail rotation settings: the size of each file, and the number of files kept."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trail.errors import TrailError

PART_VARIABLE: Final = "RAFT_TRAIL_PART_MB"
PARTS_VARIABLE: Final = "RAFT_TRAIL_PARTS_MAX"

BYTES_PER_MB: Final = 1_000_000
SETTING_MAX: Final = 100_000


@dataclass(frozen=True, slots=True, kw_only=True)
class Rotation:
    """Rotation limits: a file (part) ends once it has `part_bytes`, and `parts_max` files are kept (0 keeps all).

    A trail with deleted parts can be read, but not replayed. The first part is never deleted: it records the initial
    state, and its name shows the replica's next process that this incarnation number is taken.
    """

    part_bytes: int = 64 * BYTES_PER_MB
    parts_max: int = 0


KEEP_ALL: Final = Rotation()


def rotation_from(environment: Mapping[str, str]) -> Rotation:
    """Read `RAFT_TRAIL_PART_MB` and `RAFT_TRAIL_PARTS_MAX`; raises TrailError if either is invalid."""
    part_mb, parts_max = environment.get(PART_VARIABLE, ""), environment.get(PARTS_VARIABLE, "")
    if part_mb and not 1 <= _number(part_mb) <= SETTING_MAX:
        raise TrailError(f"{PART_VARIABLE} must be an integer from 1 to {SETTING_MAX}, not {part_mb[:40]!r}.")
    if parts_max and parts_max != "0" and not 2 <= _number(parts_max) <= SETTING_MAX:
        allowed = f"0, which keeps all parts, or an integer from 2 to {SETTING_MAX}"
        raise TrailError(f"{PARTS_VARIABLE} must be {allowed}, not {parts_max[:40]!r}.")
    default = Rotation()
    return Rotation(
        part_bytes=_number(part_mb) * BYTES_PER_MB if part_mb else default.part_bytes,
        parts_max=_number(parts_max) if parts_max else default.parts_max,
    )


def _number(text: str) -> int:
    """Parse a short decimal number; return -1 for any other text."""
    return int(text) if text.isascii() and text.isdigit() and len(text) <= len(str(SETTING_MAX)) else -1
