"""What commands wait for that have found nothing, and how long."""

import math
from typing import Final, NamedTuple

from kvstore.execution import scores
from kvstore.execution.errors import CommandError
from kvstore.resp.text import ascii_lower

_FOR_EVER_MS: Final = 2**52
"""Who would wait longer is told that it is too long."""


class BlockedCommand(NamedTuple):
    """A command that is to be worked out again for one of its keys, as soon as something of a type is there."""

    arguments: tuple[str, ...]
    keys: tuple[str, ...]
    type: str
    before: tuple[str, ...]
    behind: tuple[str, ...]

    def on(self, key: str) -> tuple[str, ...]:
        """The same command for that key alone."""
        return *self.before, key, *self.behind


def timeout_ms_of(arguments: tuple[str, ...]) -> int | None:
    """How long the client of a blocking command waits, 0 being for ever; None where the command is refused for it."""
    text = arguments[1] if ascii_lower(arguments[0]) in {"blmpop", "bzmpop"} else arguments[-1]
    try:
        return milliseconds(text)
    except CommandError:
        return None


def milliseconds(text: str) -> int:
    """An argument that says how long to wait: so many seconds, or, if it is 0, for ever."""
    found = scores.score(text, "ERR timeout is not a float or out of range")
    if found * 1000 > _FOR_EVER_MS:
        raise CommandError("ERR timeout is out of range")
    if found < 0:
        raise CommandError("ERR timeout is negative")
    return math.ceil(found * 1000)
