"""The position of a blocked `CHANGES`, which the client keeps so that any node can continue the wait.

`$` would mean a later entry on the next node, and an old index may have left that node's buffer.
"""

import re
from typing import Final

from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

PART_S: Final = 2.0
"""Maximum seconds of one wait with a plain index. Its empty reply advances the index."""

_EMPTY: Final = re.compile(rb"\*2\r\n:(\d+)\r\n\*0\r\n")
_CURSOR: Final = re.compile(rb"\*3\r\n\$\d+\r\n((\d+)-\S+)\r\n")


def _options(request: Request) -> list[Request]:
    """Split the options of a request into their words."""
    options, at = [], 2
    while at < len(request):
        options.append(request[at : at + (1 if ascii_lower(request[at]) == "withcursor" else 2)])
        at += len(options[-1])
    return options


def has_cursor(request: Request) -> bool:
    """Return True if the reply has a cursor. A node ends such a wait by itself after two seconds."""
    is_index = request[1] == "$" or request[1].isdecimal()
    return not is_index or any(ascii_lower(option[0]) == "withcursor" for option in _options(request))


def resolving(request: Request) -> Request:
    """Return the request whose reply has the position that `$` stands for. It does not block."""
    kept = (word for option in _options(request) if ascii_lower(option[0]) != "block" for word in option)
    return [*request[:2], "WITHCURSOR", *kept]


def resolved(request: Request, reply: bytes) -> Request:
    """Return the request with the position from the reply to `resolving`; unchanged if that is an error."""
    if (found := _CURSOR.match(reply)) is None:
        return request
    return [request[0], found[1 if has_cursor(request) else 2].decode(), *request[2:]]


def advanced(request: Request, reply: bytes) -> Request | None:
    """Return the request that continues after an empty reply with a plain index; None after any other reply."""
    found = _EMPTY.fullmatch(reply)
    return None if found is None else [request[0], found[1].decode(), *request[2:]]
