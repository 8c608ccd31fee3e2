"""Lengths of time as people write them: a number, and perhaps its unit."""

import re

_FORM = re.compile(r"(?P<number>[0-9]{1,6})(?P<unit>[smhd]?)", re.ASCII)
_SECONDS = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86_400}


def seconds_of(text: str) -> int | None:
    """The seconds of `90`, `90s`, `10m`, `2h` or `30d`; None when it is no such thing."""
    found = _FORM.fullmatch(text)
    return int(found["number"]) * _SECONDS[found["unit"]] if found else None
