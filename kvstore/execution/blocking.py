"""Support for blocking commands such as `BLPOP`: the description of a blocked command, and timeout parsing."""

import math
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from kvstore.execution import scores
from kvstore.execution.errors import CommandError
from protocol.resp.text import ascii_lower, integer

_TIMEOUT_MS_MAX: Final = 2**63 - 2**40
"""Maximum timeout in milliseconds. Redis takes any whose Unix deadline fits into 63 bits, and 2**40 was in 2004."""
_STREAM_READS: Final = frozenset({"xread", "xreadgroup"})
_STREAM_OPTIONS: Final = {"block": 1, "count": 1, "group": 2, "noack": 0, "streams": 1}
"""The options of XREAD and XREADGROUP, each with the minimum number of arguments that follow it."""

REPLICAS: Final = "replicas"
"""The `type` of a blocked WAIT or WAITAOF, which waits for no key."""

RESOLVED: Final = "+RESOLVED "
"""The start of an internal reply that tells a connection to send its command again, with these last arguments."""


class BlockedCommand(NamedTuple):
    """A blocked command, to be executed again as soon as one of its keys holds a value of `type`.

    A stream must also have new entries. As in Redis 7.2, it then looks at all its keys again, in their order.
    """

    arguments: tuple[str, ...]
    keys: tuple[str, ...]
    type: str
    after: Mapping[str, int] = {}
    """For XREAD, the ID after which it reads each key."""
    group: str | None = None
    """For XREADGROUP, its consumer group."""
    resolved: tuple[str, ...] = ()
    """For an XREAD with `$`, its explicit IDs. Such a command gets the reply `RESOLVED` instead of blocking."""


def stream_options(arguments: tuple[str, ...]) -> Iterator[tuple[str, int]]:
    """Yield the options of XREAD or XREADGROUP, each with the position after its name, up to STREAMS or a mistake."""
    at = 1
    while at < len(arguments):
        option = ascii_lower(arguments[at])
        if option not in _STREAM_OPTIONS or at + _STREAM_OPTIONS[option] >= len(arguments):
            return
        yield option, at + 1
        at = len(arguments) if option == "streams" else at + 1 + _STREAM_OPTIONS[option]


def may_block(arguments: tuple[str, ...]) -> bool:
    """Return True unless a command with the `blocking` flag is a stream read without the option BLOCK."""
    return ascii_lower(arguments[0]) not in _STREAM_READS or "block" in dict(stream_options(arguments))


def with_resolved(arguments: tuple[str, ...], reply: str) -> list[str]:
    """Return the request to send after the reply `RESOLVED`."""
    ids = reply.removeprefix(RESOLVED).split()
    return [*arguments[: -len(ids)], *ids]


def timeout_ms_of(arguments: tuple[str, ...]) -> int | None:
    """Return a blocking command's timeout in milliseconds (0: no limit), or None if the timeout is invalid."""
    text = arguments[1] if ascii_lower(arguments[0]) in {"blmpop", "bzmpop"} else arguments[-1]
    try:
        if ascii_lower(arguments[0]) in _STREAM_READS:
            return parse_block_ms(arguments[dict(stream_options(arguments))["block"]])
        if ascii_lower(arguments[0]) in {"wait", "waitaof"}:
            return parse_block_ms(text)
        return parse_timeout_ms(text)
    except CommandError:
        return None


def parse_block_ms(text: str) -> int:
    """Parse the argument of BLOCK, a timeout in milliseconds; 0 means no limit."""
    found = integer(text)
    if found is None:
        raise CommandError("ERR timeout is not an integer or out of range")
    if found < 0:
        raise CommandError("ERR timeout is negative")
    if found > _TIMEOUT_MS_MAX:
        raise CommandError("ERR timeout is out of range")
    return found


def parse_timeout_ms(text: str) -> int:
    """Parse a timeout argument in seconds into milliseconds; 0 means no limit."""
    found = scores.parse_score(text, "ERR timeout is not a float or out of range")
    if found * 1000 > _TIMEOUT_MS_MAX:
        raise CommandError("ERR timeout is out of range")
    if found * 1000 <= -1:  # Redis rounds up first
        raise CommandError("ERR timeout is negative")
    return math.ceil(found * 1000)
