"""A client's bytes, in whatever pieces they come, as requests.

Requests that a person types: words in a line, in quotes where they hold spaces.
"""

import re
from dataclasses import dataclass
from typing import Final, TypeAlias

import hiredis

from kvstore.resp.text import integer

_SPACE: Final = " \t\n\r\v\f"
_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "b": "\b", "a": "\a"}
_PART: Final = re.compile(
    r"""(?P<plain>[^\s"']+)"""
    r"""|"(?P<double>(?:[^"\\]|\\.)*)"(?=\s|\Z)"""
    r"""|'(?P<single>(?:[^'\\]|\\'|\\(?!'))*)'(?=\s|\Z)""",
    re.DOTALL | re.ASCII,
)
"""A run of characters without quotes, or one in quotes, behind which the word must end."""
_ESCAPE: Final = re.compile(r"\\(?:x(?P<code>[0-9a-fA-F]{2})|(?P<character>.))", re.DOTALL)


def split_inline(line: str) -> list[str] | None:
    """The words of a line; None when a quote is not closed, or something follows one at once."""
    found: list[str] = []
    rest = line.strip(_SPACE)
    while rest:
        word = ""
        while rest and rest[0] not in _SPACE:
            part = _PART.match(rest)
            if part is None:
                return None
            word += _meant(part)
            rest = rest[part.end() :]
        found.append(word)
        rest = rest.lstrip(_SPACE)
    return found


def _meant(part: re.Match[str]) -> str:
    """What the characters of a part stand for."""
    plain, double, single = part.group("plain", "double", "single")
    if double is not None:
        return _ESCAPE.sub(_unescaped, double)
    return str(plain) if single is None else str(single).replace("\\'", "'")


def _unescaped(escape: re.Match[str]) -> str:
    code, character = escape.group("code", "character")
    return chr(int(code, 16)) if code else _ESCAPES.get(character, str(character))


Request: TypeAlias = list[str]
"""The name of a command and its arguments; at least the name."""

_LINE_MAX: Final = 64 * 1024
"""So long may a line be that a person types, or that announces a length."""
_SHORT_MAX: Final = 512
"""More bytes than these are likely to be several requests."""
_PROBE: Final = 7
_ITEMS_MAX: Final = 10_000
_LARGE_ARRAY: Final = re.compile(rb"\*([0-9]{3,20})\r\n")
_OTHER_AGGREGATE: Final = re.compile(rb"[>~|%][0-9]{1,20}\r\n")
"""Headers are searched anywhere: `hiredis` skips the two bytes after a bulk string without checking that they are CRLF.

A value that looks like a header only makes its batch take the slower way.
"""


class ProtocolError(Exception):
    """What a client sends is no request, so nobody knows where the next one begins; the text says it as Redis does."""

    found: list[Request]
    """What was whole before."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """How much one request may hold; whoever announces more is refused at once."""

    arguments_max: int = 1_000_000
    argument_bytes_max: int = 8 * 2**20
    request_bytes_max: int = 32 * 2**20


UNAUTHENTICATED_LIMITS: Final = Limits(arguments_max=10, argument_bytes_max=16 * 1024, request_bytes_max=64 * 1024)
"""What one may send who has still to give the password, as in Redis."""


def _single(data: bytes) -> Request:
    """The one request that `data` is, if every other line is an argument in ASCII; else nothing.

    That is what most clients send most of the time. A guess is right if writing it gives the same bytes, and to find
    that out takes less than half the time of reading them.
    """
    guess = data.decode("latin-1").split("\r\n")[2::2]
    is_right = guess and hiredis.pack_command(tuple(guess)) == data  # type: ignore[arg-type]  # its stub takes but one
    return guess if is_right else []


def _is_suspicious(data: bytes) -> bool:
    """Whether `data` must be kept from `hiredis`.

    It allocates a slot for every announced item, in each of any number of nested arrays, so the total is bounded here
    by the size of the input. It would take a push, set or attribute for a request, and 3.0.0 fails on nested maps.
    """
    has_marker = 0x3E in data or 0x7E in data or 0x7C in data or 0x25 in data  # > ~ | %; faster than the search
    if has_marker and _OTHER_AGGREGATE.search(data):
        return True
    counts: list[bytes] = _LARGE_ARRAY.findall(data)
    return bool(counts) and sum(map(int, counts)) > len(data)


class RequestParser:
    """Takes bytes and gives out the requests that are whole.

    Most of what comes is whole requests, and is left to `hiredis`, which is quick. What is not, or looks as if it could
    be dangerous, is read step by step.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._arguments: Request = []
        self._missing = 0
        """So many arguments of the request that has begun are still to come."""
        self._size: int | None = None
        """The length of the next one, when it is known."""
        self._bytes = 0
        self._reader = hiredis.Reader(encoding="latin-1")

    def receive(self, data: bytes, limits: Limits) -> list[Request]:
        """Take what came; an error's `found` is what was whole before it."""
        if len(data) <= _SHORT_MAX and not self._missing and not self._buffer:
            request = _single(data)
            if 0 < len(request) <= limits.arguments_max and len(data) <= limits.argument_bytes_max:
                return [request]
        found: list[Request] = []
        try:
            if self._missing:
                self._buffer += data
                self._take_one(found, limits)
                data = b""
            if not self._missing:
                data = bytes(self._buffer) + data if self._buffer else data
                end = self._take_whole(data, found, limits)
                if end < len(data) or self._buffer:
                    self._buffer = bytearray(data[end:])
            while self._buffer and self._take_one(found, limits):
                pass
        except ProtocolError as error:
            error.found = found
            raise
        return found

    # --- whole requests, many at a time ------------------------------------------------------------------------

    def _take_whole(self, data: bytes, found: list[Request], limits: Limits) -> int:
        """Read up to where a request seems to begin, and say where; nothing, when it is not so simple."""
        end = len(data) if data[-2:] == b"\r\n" else data.rfind(b"\r\n*") + 2
        if data[:1] != b"*" or end < 2 or end > limits.argument_bytes_max or limits.arguments_max < _ITEMS_MAX:
            return 0
        if data.find(b"\r\n", 0, 8) < 0 or _is_suspicious(data):
            return 0
        requests = self._read(data[:end])
        if requests is None:
            return 0
        found += requests
        return end

    def _read(self, data: bytes) -> list[Request] | None:
        """The requests that `data` is; None when it is anything else, or more."""
        reader, requests, count = self._reader, [], 0
        gets = reader.gets
        try:
            reader.feed(data)
            while type(request := gets()) is list:
                if "\r\n$" in "".join(request):
                    break  # it could stand for the length of something that has none
                if request:
                    count += len(request)
                    requests.append(request)
            if request is False and data.count(b"\r\n$") == count:
                reader.feed(b":%d\r\n" % _PROBE)
                if gets() == _PROBE:
                    return requests
        except (hiredis.ProtocolError, TypeError):
            pass
        self._reader = hiredis.Reader(encoding="latin-1")
        return None

    # --- step by step ------------------------------------------------------------------------------------------

    def _take_one(self, found: list[Request], limits: Limits) -> bool:
        """Read the next request, or what has come of it; whether it was whole."""
        if not self._missing and not self._begin(limits):
            return False
        while self._missing:
            if not self._take_argument(limits):
                return False
        if self._arguments:
            found.append(self._arguments)
            self._arguments, self._bytes = [], 0
        return True

    def _begin(self, limits: Limits) -> bool:
        """Read how many arguments there are, or a whole line that a person has typed."""
        if not self._buffer:
            return False
        if self._buffer[0] != 0x2A:
            return self._take_line()
        line = self._line("too big mbulk count string")
        if line is None:
            return False
        count = integer(line[1:])
        if count is None or count > limits.arguments_max:
            strange = limits is UNAUTHENTICATED_LIMITS and count is not None
            raise ProtocolError(f"{'unauthenticated' if strange else 'invalid'} multibulk length")
        self._missing = max(count, 0)
        return True

    def _take_line(self) -> bool:
        end = self._buffer.find(b"\n")
        if end < 0:
            if len(self._buffer) > _LINE_MAX:
                raise ProtocolError("too big inline request")
            return False
        words = split_inline(self._cut(end, end + 1).partition("\0")[0])
        if words is None:
            raise ProtocolError("unbalanced quotes in request")
        self._arguments = words
        return True

    def _take_argument(self, limits: Limits) -> bool:
        """Read the next argument, once all of it is there."""
        if self._size is None:
            self._size = self._announced(limits)
        if self._size is None or len(self._buffer) < self._size + 2:
            return False
        self._arguments.append(self._cut(self._size, self._size + 2))
        self._size = None
        self._missing -= 1
        return True

    def _announced(self, limits: Limits) -> int | None:
        """How long the next argument is."""
        line = self._line("too big bulk count string")
        if line is None:
            return None
        if line[:1] != "$":
            raise ProtocolError(f"expected '$', got '{line[:1] or chr(13)}'")
        size = integer(line[1:])
        if size is None or not 0 <= size <= limits.argument_bytes_max:
            if limits is UNAUTHENTICATED_LIMITS and size is not None and size > 0:
                raise ProtocolError("unauthenticated bulk length")
            is_long = size is not None and size > 0
            most = f" (an argument has at most {limits.argument_bytes_max} bytes)" if is_long else ""
            raise ProtocolError(f"invalid bulk length{most}")
        self._bytes += size
        if self._bytes > limits.request_bytes_max:
            raise ProtocolError(f"a request of more than {limits.request_bytes_max} bytes")
        return size

    def _line(self, too_long: str) -> str | None:
        end = self._buffer.find(b"\r\n", 0, _LINE_MAX)
        if end >= 0:
            return self._cut(end, end + 2)
        if len(self._buffer) > _LINE_MAX:
            raise ProtocolError(too_long)
        return None

    def _cut(self, end: int, next_one: int) -> str:
        """What is before `end`; reading goes on at `next_one`."""
        with memoryview(self._buffer) as view, view[:end] as found:  # which copies a long argument only once
            text = str(found, "latin-1")
        del self._buffer[:next_one]
        return text
