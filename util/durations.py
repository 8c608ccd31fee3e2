"""Durations on the command line: a number with an optional fraction and unit. All options share this grammar."""

import re
from typing import Final, Literal

_FORM: Final = re.compile(r"(?P<number>[0-9]{1,9}(?P<fraction>\.[0-9]{1,3})?)(?P<unit>ms|[smhd])?")
_UNITS_MS: Final = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}


def milliseconds_of(text: str, default_unit: Literal["ms", "s"] | None) -> int | None:
    """Parse `750ms`, `1.5s`, `10m`, `2h` or `30d` to milliseconds; None for anything else.

    A bare number has the `default_unit`, if there is one. Milliseconds have no fraction: `1.5` must mean seconds.
    """
    if (found := _FORM.fullmatch(text)) is None:
        return None
    unit = found["unit"] or default_unit
    if unit is None or (unit == "ms" and found["fraction"]):
        return None
    return round(float(found["number"]) * _UNITS_MS[unit])


def seconds_of(text: str) -> float | None:
    """Parse a duration to seconds, which is also the unit of a bare number; None if it is invalid."""
    return None if (milliseconds := milliseconds_of(text, "s")) is None else milliseconds / 1000


def offset_s(text: str) -> float:
    """Parse a position in a run: a duration that may be negative, or any number of seconds. Raises ValueError."""
    seconds = None if text[-1:].isdigit() else seconds_of(text.removeprefix("-"))
    return float(text) if seconds is None else -seconds if text.startswith("-") else seconds


def whole_seconds_of(text: str, default_unit: Literal["s"] | None = "s") -> int | None:
    """Parse a duration, and round it up to whole seconds; None if it is invalid, or shorter than one second."""
    milliseconds = milliseconds_of(text, default_unit)
    return None if milliseconds is None or milliseconds < 1000 else -(-milliseconds // 1000)


def duration_text(seconds: int) -> str:
    """Spell out a duration in the largest unit that divides it, such as `36 hours`."""
    units = (("day", 86_400), ("hour", 3600), ("minute", 60), ("second", 1))
    name, number = next((name, seconds // size) for name, size in units if seconds % size == 0)
    return f"{number:,} {name}{'' if number == 1 else 's'}"


def rough_duration(seconds: float) -> str:
    """Round a measured duration down to the largest unit of which it has at least two, such as `36 hours`."""
    for unit, name in ((86_400, "days"), (3600, "hours"), (60, "minutes")):
        if seconds >= 2 * unit:
            return f"{seconds // unit:.0f} {name}"
    return f"{seconds:.0f} s"
