"""Blocking pops whose client has left, and the writes that put their elements back.

BLMOVE, BRPOPLPUSH and XREADGROUP need none, because they keep their element in the cluster. Putting back is a new
write: it can follow a DEL, and a key that the pop had emptied returns without its TTL.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from failover_client.frames import ReplySplitter, split_array, text_of
from kvstore.resp.parser import Request
from kvstore.resp.text import ascii_lower, integer

_POPS: Final = frozenset({"blmpop", "blpop", "brpop", "bzmpop", "bzpopmax", "bzpopmin"})


class PutBack(NamedTuple):
    """The outcome for a pop without a client. `request` is the write, or the pop if its result is unknown."""

    request: Request
    failure: str
    """The reason why the element may be lost; empty if it is back."""


def is_pop(request: Request) -> bool:
    """Return True for a blocking command whose reply is the only copy of its element."""
    return ascii_lower(request[0]) in _POPS


def keys_of(request: Request) -> list[str]:
    """Return the keys of a pop, or of its reverse."""
    if not is_pop(request):
        return request[1:2]
    if ascii_lower(request[0]).endswith("mpop"):
        return request[3:][: integer("".join(request[2:3])) or 0]
    return request[1:-1]


def reverse_of(pop: Request, reply: bytes) -> Request | None:
    """Return the write that undoes a pop; None if it has taken nothing. A member that is back keeps its newer score."""
    if reply[:1] != b"*" or split_array(reply)[0] < 0:
        return None
    name, (key, *words) = ascii_lower(pop[0]), _strings_in(reply)
    if name.startswith("bz"):
        pairs = zip(words[1::2], words[::2], strict=True)
        return ["ZADD", key, "NX", *(word for pair in pairs for word in pair)]
    is_left = name == "blpop" or (name == "blmpop" and ascii_lower(pop[3 + int(pop[2])]) == "left")
    return ["LPUSH" if is_left else "RPUSH", key, *reversed(words)]


def _strings_in(frame: bytes) -> Iterator[str]:
    if frame[:1] == b"*":
        for item in ReplySplitter().feed(split_array(frame)[1]):
            yield from _strings_in(item)
    else:
        yield text_of(frame)
