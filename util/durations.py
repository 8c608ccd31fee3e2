"""Durations on the command line: a number with an optional unit."""

import re

_FORM = re.compile(r"(?P<number>[0-9]{1,6})(?P<unit>[smhd]?)", re.ASCII)
_SECONDS = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86_400}


def seconds_of(text: str) -> int | None:
    """Parse `90`, `90s`, `10m`, `2h` or `30d` to seconds; None for anything else."""
    found = _FORM.fullmatch(text)
    return int(found["number"]) * _SECONDS[found["unit"]] if found else None


def duration_text(seconds: int) -> str:
    """Spell out a duration in the largest unit that divides it, such as `36 hours`."""
    units = (("day", 86_400), ("hour", 3600), ("minute", 60), ("second", 1))
    name, number = next((name, seconds // size) for name, size in units if seconds % size == 0)
    return f"{number:,} {name}{'' if number == 1 else 's'}"
