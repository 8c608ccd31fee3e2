"""An incremental parser of client requests: RESP arrays, and inline commands as typed into telnet."""

import re
from collections.abc import Collection
from dataclasses import dataclass
from itertools import chain
from typing import Final, TypeAlias

import hiredis

from protocol.resp.text import integer

_SPACE: Final = " \t\n\r\v\f"
_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "b": "\b", "a": "\a"}
_INLINE_PART: Final = re.compile(
    r"""(?P<plain>[^\s"']+)"""
    r"""|"(?P<double>(?:[^"\\]|\\.)*)"(?=\s|\Z)"""
    r"""|'(?P<single>(?:[^'\\]|\\'|\\(?!'))*)'(?=\s|\Z)""",
    re.DOTALL | re.ASCII,
)
"""One part of an inline argument: unquoted characters, or a quoted string, which must end the argument."""
_ESCAPE: Final = re.compile(r"\\(?:x(?P<code>[0-9a-fA-F]{2})|(?P<character>.))", re.DOTALL)
Request: TypeAlias = list[str]
"""A command name followed by its arguments; never empty."""
_WORD_BYTES: Final = 72
_REQUEST_BYTES: Final = 120
"""Estimated memory of a parsed argument beyond its characters, and of a request beyond its arguments."""
_LINE_MAX: Final = 64 * 1024
"""Maximum length in bytes of an inline command or a length header."""
SHORT_MAX: Final = 512
"""Maximum input size in bytes for the single-request fast path; longer input is likely to be a pipeline."""
_LONG_ARGUMENT: Final = 2048
"""Mean size of arguments in bytes from which the fast path is no faster even for text, because it searches in them."""
_RUN_MIN: Final = 8
_RUN_BYTES: Final = 16 * 1024
"""Minimum number of missing arguments for which they are parsed in runs, and maximum size of a run in bytes."""
_SHORT_HEADER: Final = re.compile(rb"\$[0-9]{1,3}\r\n")
_SHORT_SIZES: Final = {f"${size}\r\n": size for size in range(1000)}
"""The sizes of short arguments, by their well-formed headers."""
_PROBE: Final = 7
_INCOMPLETE: Final = object()
_ITEMS_MAX: Final = 10_000
_LARGE_ARRAY: Final = re.compile(rb"\*([0-9]{3,20})\r\n")
_OTHER_AGGREGATE: Final = re.compile(rb"[>~|%][0-9]{1,20}\r\n")
"""Regexes for headers that are unsafe for `hiredis`: those of large arrays, and of pushes, sets, attributes and maps.

They are searched for anywhere in the input, because `hiredis` skips the two bytes after a bulk string without checking
that they are CRLF. A value that looks like a header only makes the input take the slow path.
"""


class ProtocolError(Exception):
    """Malformed input, after which the start of the next request is unknown. The text follows Redis' wording."""

    found: list[Request]
    """The complete requests that preceded the error."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """Size limits of one request. A header that announces more is rejected before the data arrives."""

    arguments_max: int = 1_000_000
    argument_bytes_max: int = 8 * 2**20
    request_bytes_max: int = 32 * 2**20


UNAUTHENTICATED_LIMITS: Final = Limits(arguments_max=10, argument_bytes_max=16 * 1024, request_bytes_max=64 * 1024)
"""The request limits before a client has authenticated, as in Redis."""


def memory_of(requests: Collection[Request]) -> int:
    """Return the estimated memory of parsed requests, in bytes."""
    characters = sum(map(len, chain.from_iterable(requests)))
    return characters + _WORD_BYTES * sum(map(len, requests)) + _REQUEST_BYTES * len(requests)


class RequestParser:
    """The request parser of one connection: it buffers received bytes and returns the complete requests.

    Input that consists of complete requests takes the fast path through `hiredis`. Partial or suspicious input is
    parsed incrementally in Python, which can enforce the limits before the rest of a request has arrived.
    """

    def __init__(self) -> None:
        self._reader = _new_reader()
        self.reset()

    def reset(self) -> None:
        """Discard an incomplete request."""
        self._buffer = bytearray()
        self._arguments: Request = []
        self._missing = 0
        """The number of arguments of the current request that have not arrived yet."""
        self._size: int | None = None
        """The length in bytes of the next argument, once its header has been read."""
        self._bytes = 0

    @property
    def buffered_bytes(self) -> int:
        """The estimated memory of the incomplete request; 0 only if there is none."""
        size = len(self._buffer) + self._bytes - (self._size or 0) + _WORD_BYTES * len(self._arguments)
        return size or int(self._missing > 0)

    def receive(self, data: bytes, limits: Limits) -> list[Request]:
        """Consume received bytes and return the complete requests. A `ProtocolError` carries the earlier ones in
        `found`.
        """
        if len(data) <= SHORT_MAX and not self._missing and not self._buffer:
            request = parse_single(data)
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
                end = self._take_complete(data, found, limits)
                if end < len(data) or self._buffer:
                    self._buffer = bytearray(data[end:])
            while self._buffer and self._take_one(found, limits):
                pass
        except ProtocolError as error:
            error.found = found
            raise
        return found

    # --- fast path: many complete requests at once -------------------------------------------------------------

    def _take_complete(self, data: bytes, found: list[Request], limits: Limits) -> int:
        """Parse the complete requests at the start of `data`; return the bytes consumed, or 0 if the slow path is
        needed.
        """
        end = len(data) if data[-2:] == b"\r\n" else data.rfind(b"\r\n*") + 2
        if data[:1] != b"*" or end < 2 or end > limits.argument_bytes_max or limits.arguments_max < _ITEMS_MAX:
            return 0
        headers = data.count(b"\r\n$", 0, end)
        if end > headers * _LONG_ARGUMENT or data.find(b"\r\n", 0, 8) < 0 or _is_suspicious(data):
            return 0
        requests = self._read(data[:end], headers)
        if requests is None and end == len(data) and (end := data.rfind(b"\r\n*") + 2) > 1:
            requests = self._read(data[:end], data.count(b"\r\n$", 0, end))  # the last request may lack some lines
        if requests is None:
            return 0
        found += requests
        return end

    def _read(self, data: bytes, headers: int) -> list[Request] | None:
        """Parse `data` with `hiredis`. Return None unless it consists of complete, well-formed requests only."""
        reader = self._reader
        try:
            reader.feed(data)
            requests: list[Request] = list(iter(reader.gets, _INCOMPLETE))
            words = list(chain.from_iterable(requests))
            # Each argument must have been a bulk string. Inside one, "\r\n$" would distort the count of their headers.
            is_counted = headers == len(words) and "\r\n$" not in "".join(words)
            if is_counted and set(map(type, requests)) == {list}:
                reader.feed(b":%d\r\n" % _PROBE)
                if reader.gets() == _PROBE:
                    return list(filter(None, requests))
        except hiredis.ProtocolError, TypeError:
            pass
        self._reader = _new_reader()
        return None

    # --- slow path: one argument at a time ---------------------------------------------------------------------

    def _take_one(self, found: list[Request], limits: Limits) -> bool:
        """Parse as much of the next request as has arrived, and return True if it is complete."""
        if not self._missing and not self._begin(limits):
            return False
        while self._missing:
            if self._missing >= _RUN_MIN and self._size is None:
                self._take_short_arguments(limits)
            if not self._take_argument(limits):
                return False
        if self._arguments:
            found.append(self._arguments)
            self._arguments, self._bytes = [], 0
        return True

    def _begin(self, limits: Limits) -> bool:
        """Parse an array header or a whole inline command; return False if more bytes are needed."""
        if not self._buffer:
            return False
        if self._buffer[0] != 0x2A:
            return self._take_line()
        line = self._line("too big mbulk count string")
        if line is None:
            return False
        count = integer(line[1:])
        if count is None or count > limits.arguments_max:
            is_unauthenticated = limits is UNAUTHENTICATED_LIMITS and count is not None
            raise ProtocolError(f"{'unauthenticated' if is_unauthenticated else 'invalid'} multibulk length")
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

    def _take_short_arguments(self, limits: Limits) -> None:
        """Parse a run of short arguments in one loop, six times as fast as `_take_argument`.

        The request's last argument and anything unusual are left to that method, which also reports all errors.
        """
        if limits.argument_bytes_max < len(_SHORT_SIZES) or not _SHORT_HEADER.match(self._buffer):
            return
        text = self._buffer[: min(_RUN_BYTES, limits.request_bytes_max - self._bytes)].decode("latin-1")
        words: list[str] = []
        at, last = 0, len(text) - 2
        for _ in range(self._missing - 1):
            start = text.find("\r\n", at) + 2
            size = _SHORT_SIZES.get(text[at:start])
            if size is None or start + size > last:
                break
            words.append(text[start : start + size])
            at = start + size + 2
        del self._buffer[:at]
        self._arguments += words
        self._missing -= len(words)
        self._bytes += sum(map(len, words))

    def _take_argument(self, limits: Limits) -> bool:
        """Parse the next argument; return False if it has not fully arrived."""
        if self._size is None:
            self._size = self._argument_length(limits)
        if self._size is None or len(self._buffer) < self._size + 2:
            return False
        self._arguments.append(self._cut(self._size, self._size + 2))
        self._size = None
        self._missing -= 1
        return True

    def _argument_length(self, limits: Limits) -> int | None:
        """Parse and check the length header of the next argument; return None if it is incomplete."""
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
            most = f" (maximum {limits.argument_bytes_max} bytes)" if is_long else ""
            raise ProtocolError(f"invalid bulk length{most}")
        self._bytes += size
        if self._bytes > limits.request_bytes_max:
            raise ProtocolError(f"request is too large (maximum {limits.request_bytes_max} bytes)")
        return size

    def _line(self, too_long: str) -> str | None:
        end = self._buffer.find(b"\r\n", 0, _LINE_MAX)
        if end >= 0:
            return self._cut(end, end + 2)
        if len(self._buffer) > _LINE_MAX:
            raise ProtocolError(too_long)
        return None

    def _cut(self, end: int, next_one: int) -> str:
        """Return the buffer's first `end` bytes as text, and discard everything before offset `next_one`."""
        with memoryview(self._buffer) as view, view[:end] as found:  # copies a long argument only once
            text = str(found, "latin-1")
        del self._buffer[:next_one]
        return text


def split_inline(line: str) -> list[str] | None:
    """Split an inline command into arguments. Return None if a quote is unclosed, or is followed by a non-space."""
    found: list[str] = []
    rest = line.strip(_SPACE)
    while rest:
        word = ""
        while rest and rest[0] not in _SPACE:
            part = _INLINE_PART.match(rest)
            if part is None:
                return None
            word += _unquoted(part)
            rest = rest[part.end() :]
        found.append(word)
        rest = rest.lstrip(_SPACE)
    return found


def _unquoted(part: re.Match[str]) -> str:
    """Return the text of one part of an inline argument, without its quotes and with escapes resolved."""
    plain, double, single = part.group("plain", "double", "single")
    if double is not None:
        return _ESCAPE.sub(_unescaped, double)
    return str(plain) if single is None else str(single).replace("\\'", "'")


def _unescaped(escape: re.Match[str]) -> str:
    code, character = escape.group("code", "character")
    return chr(int(code, 16)) if code else _ESCAPES.get(character, str(character))


def _new_reader() -> hiredis.Reader:
    return hiredis.Reader(encoding="latin-1", notEnoughData=_INCOMPLETE)


def parse_single(data: bytes) -> Request:
    """Parse `data` as exactly one request with ASCII arguments and no CRLF in them; otherwise return an empty list.

    This is the most common input. Splitting at CRLF and checking that re-encoding gives the same bytes takes less than
    half the time of parsing.
    """
    guess = data.decode("latin-1").split("\r\n")[2::2]
    is_right = guess and hiredis.pack_command(tuple(guess)) == data  # type: ignore[arg-type]  # its stub allows one item
    return guess if is_right else []


def _is_suspicious(data: bytes) -> bool:
    """Return True if `data` is unsafe to pass to `hiredis`.

    `hiredis` allocates a slot for every item that an array header announces, also in nested arrays, so the announced
    total must not exceed the size of the input. It would also accept a RESP3 push, set or attribute as a request, and
    its version 3.0.0 fails on nested maps.
    """
    has_marker = 0x3E in data or 0x7E in data or 0x7C in data or 0x25 in data  # > ~ | %; faster than the search
    if has_marker and _OTHER_AGGREGATE.search(data):
        return True
    counts: list[bytes] = _LARGE_ARRAY.findall(data)
    return bool(counts) and sum(map(int, counts)) > len(data)
