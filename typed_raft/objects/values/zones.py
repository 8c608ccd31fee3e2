"""Times with a `ZoneInfo` as text, in the notation of RFC 9557: `2027-03-27T09:00:00+01:00[Europe/Berlin]`."""

import re
from datetime import datetime, time
from typing import Final
from zoneinfo import ZoneInfo

WITH_ZONES: Final = "\t"
"""The end of a call's arguments that asks for zones in its result. Any other `OCALL` gets plain RFC 3339."""

_FOLD: Final = "[_fold=1]"
"""The mark of the second occurrence of a local time, in the hour that repeats when clocks are set back."""

_TEXT: Final = re.compile(rf"([^\[]+)(?:\[([^\]=]+)\])?({re.escape(_FOLD)})?")


def zone_of(value: datetime | time) -> object:
    """Return what a time's meaning depends on besides its digits: a zone's name, a fixed offset, or None."""
    if value.tzinfo is None:
        return None
    if isinstance(value.tzinfo, ZoneInfo):
        return value.tzinfo.key or value.tzinfo
    offset = value.tzinfo.utcoffset(None)
    return value.tzinfo if offset is None else offset


def format_zoned(value: datetime | time) -> str | None:
    """Return the text of a time, or None if RFC 3339 suffices for it."""
    zone = zone_of(value)
    if not (isinstance(zone, str) or (zone is None and value.fold)):
        return None
    return value.isoformat() + (f"[{zone}]" if zone else "") + (_FOLD if value.fold else "")


def parse_zoned(text: str, cls: type[datetime] | type[time]) -> datetime | time:
    """Read the text of `format_zoned`. If the zone's rules have changed, the local time stays. Raises ValueError."""
    if (parts := _TEXT.fullmatch(text)) is None:
        raise ValueError(f"Invalid {cls.__name__} {text!r:.100}")
    given = cls.fromisoformat(parts[1])
    try:
        zone = ZoneInfo(parts[2]) if parts[2] else given.tzinfo
    except KeyError, OSError:
        raise ValueError(f"Unknown time zone {parts[2]!r:.100}; if the name is right, install tzdata") from None
    if isinstance(given, datetime) and parts[1].endswith("Z"):  # an instant whose local offset the sender did not know
        return given.astimezone(zone)
    first, second = given.replace(tzinfo=zone), given.replace(tzinfo=zone, fold=1)
    return second if parts[3] or first.utcoffset() != given.utcoffset() == second.utcoffset() else first
