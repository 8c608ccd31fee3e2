"""Support for blocking commands such as `BLPOP`: the description of a blocked command, and timeout parsing."""

import math
from typing import Final, NamedTuple

from kvstore.execution import scores
from kvstore.execution.errors import CommandError
from kvstore.resp.text import ascii_lower

_TIMEOUT_MS_MAX: Final = 2**52
"""Maximum timeout in milliseconds; a longer one is rejected as out of range."""


class BlockedCommand(NamedTuple):
    """A blocked command, to be executed again for one of its keys as soon as that key holds a value of `type`."""

    arguments: tuple[str, ...]
    keys: tuple[str, ...]
    type: str
    before: tuple[str, ...]
    behind: tuple[str, ...]

    def on(self, key: str) -> tuple[str, ...]:
        """Return the command's arguments with `key` as the only key."""
        return *self.before, key, *self.behind


def timeout_ms_of(arguments: tuple[str, ...]) -> int | None:
    """Return a blocking command's timeout in milliseconds (0: no limit), or None if the timeout is invalid."""
    text = arguments[1] if ascii_lower(arguments[0]) in {"blmpop", "bzmpop"} else arguments[-1]
    try:
        return parse_timeout_ms(text)
    except CommandError:
        return None


def parse_timeout_ms(text: str) -> int:
    """Parse a timeout argument in seconds into milliseconds; 0 means no limit."""
    found = scores.parse_score(text, "ERR timeout is not a float or out of range")
    if found * 1000 > _TIMEOUT_MS_MAX:
        raise CommandError("ERR timeout is out of range")
    if found < 0:
        raise CommandError("ERR timeout is negative")
    return math.ceil(found * 1000)
