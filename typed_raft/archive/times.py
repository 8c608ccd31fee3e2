"""Times and restore targets as users read and write them."""

import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final, TypeAlias

from server.backup.format import BackupError

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)
_EXAMPLE: Final = "2026-12-26T09:41:00Z"
_UNIX_EXAMPLE: Final = "@1798278060"

_TIME: Final = re.compile(
    r"""(?P<date> \d{4} -? (?: \d\d -? \d\d | W\d\d -? \d ) )
    (?: [T_\ -] (?P<clock> \d\d (?: (?P<colon>:?) \d\d (?: (?P=colon) \d\d (?: [.,] \d+ )? )? )? ) )?
    \ * (?P<zone> Z | UTC | (?: \+ (?:0\d|1[0-4]) | - (?:0\d|1[0-2]) ) (?: :? [0-5]\d )? )?""",
    re.ASCII | re.VERBOSE,
)
"""ISO 8601 without fractions of hours and minutes, which Python would read as fractions of a second."""


@dataclass(frozen=True, slots=True)
class AtIndex:
    """The state after the log entry with this index."""

    index: int

    def __str__(self) -> str:
        return f"entry {self.index}"


@dataclass(frozen=True, slots=True)
class AtTime:
    """The state at this cluster time."""

    unix_ms: int

    def __str__(self) -> str:
        return time_text(self.unix_ms)


Target: TypeAlias = AtIndex | AtTime


def time_text(unix_ms: int) -> str:
    """Format a time in UTC, in a form that `parse_time` reads."""
    return (_EPOCH + unix_ms * _MILLISECOND).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def parse_target(text: str) -> Target:
    """Parse the value of `--until`. Raises BackupError."""
    text = text.strip()
    if unix := re.fullmatch(r"@([0-9]{1,10})(?:\.([0-9]+))?", text):
        return AtTime(int(unix[1] + (unix[2] or "").ljust(3, "0")[:3]))
    if re.fullmatch(r"@[0-9]{13}", text):  # milliseconds, as in stream IDs
        return AtTime(int(text[1:]))
    return AtIndex(int(text)) if re.fullmatch(r"[0-9]{1,18}", text) else AtTime(parse_time(text))


def parse_time(text: str) -> int:
    """Parse an ISO 8601 time with a zone to Unix milliseconds, rounded down. Raises BackupError."""
    if found := _TIME.fullmatch(text.upper()):
        clock, zone = found["clock"], found["zone"]
        if not clock or not zone or (len(clock) == 2 and zone.startswith("-")):  # 09-10 is more likely 09:10
            raise BackupError(f"{text!r} has no time zone: add Z for UTC, as in {_EXAMPLE}, or an offset like +01:00.")
        with suppress(ValueError, OverflowError):
            time = datetime.fromisoformat(f"{found['date']}T{clock}{zone.replace('UTC', 'Z')}")
            return (time.astimezone(UTC) - _EPOCH) // _MILLISECOND
    raise BackupError(f"{text!r} is neither a log index nor a time like {_EXAMPLE} or {_UNIX_EXAMPLE}.")
