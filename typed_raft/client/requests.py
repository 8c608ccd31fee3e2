"""The conversion of redis-py's commands to the requests of `client_failover`, with one character per byte."""

import codecs
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import redis

from client_failover.commands import KINDS
from protocol.resp.parser import Limits, ProtocolError, Request, RequestParser

_LIMITS: Final = Limits()


class Unpacked(list[Request]):
    """Requests that stand in for the bytes which redis-py would have packed."""


def unpack(packed: Iterable[bytes] | Unpacked) -> list[Request]:
    """Return the requests in redis-py's bytes. Raise ResponseError if a node would disconnect at one."""
    if isinstance(packed, Unpacked):
        return packed
    parser = RequestParser()
    try:
        return [request for data in packed for request in parser.receive(bytes(data), _LIMITS)]
    except ProtocolError as error:
        raise redis.ResponseError(f"Protocol error: {error}") from None


def has_blocking_name(words: Sequence[object]) -> bool:
    """Return True if a command of redis-py is one that can block. Its first word may hold arguments too."""
    first = words[0]
    text = bytes(first).decode("latin-1") if isinstance(first, bytes | bytearray | memoryview) else first
    return isinstance(text, str) and KINDS.get("".join(text.split()[:1]).lower()) == "blocking"


class RequestBuilder:
    """A shortcut past packing and parsing. It copies an argument at most twice, and ASCII text not at all.

    It takes only the words that all versions of redis-py encode alike under a connection's `options`.
    """

    def __init__(self, options: Mapping[str, Any]) -> None:
        self._is_on: Final = not (options.get("encoder_class") or options.get("command_packer"))
        try:
            self._takes_text = codecs.lookup(options.get("encoding", "utf-8")).name == "utf-8"
        except LookupError, TypeError:
            self._takes_text = False

    def build(self, words: Sequence[object]) -> Request | None:
        """Return the request for a command; None if redis-py has to pack it."""
        name = words[0]
        if not (self._is_on and type(name) is str and name.isascii() and (request := name.split())):
            return None
        for word in words[1:]:
            if isinstance(word, str) and self._takes_text:
                try:
                    request.append(word if type(word) is str and word.isascii() else word.encode().decode("latin-1"))
                except UnicodeEncodeError:
                    return None
            elif type(word) is bytes:
                request.append(word.decode("latin-1"))
            elif type(word) is int or type(word) is float:
                request.append(repr(word))
            else:
                return None
        is_small = len(request) <= _LIMITS.arguments_max and sum(map(len, request)) <= _LIMITS.argument_bytes_max
        return request if is_small else None
