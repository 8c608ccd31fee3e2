"""The bytes between a client and a node: encodes requests, and finds the ends of replies without decoding them."""

from collections.abc import Sequence
from typing import Final

import hiredis

_STRINGS: Final = b"$=!"
_LISTS: Final = b"*~>"
_LINES: Final = b"+-:_#,("
_MAP: Final = ord("%")


def encode(request: Sequence[str]) -> bytes:
    """Encode a request whose words have one character per byte."""
    if all(map(str.isascii, request)):  # hiredis would encode other text as UTF-8
        packed: bytes = hiredis.pack_command(tuple(request))  # type: ignore[arg-type]  # its stub allows one item
        return packed
    words = "".join([f"${len(word)}\r\n{word}\r\n" for word in request])
    return f"*{len(request)}\r\n{words}".encode("latin-1")


def error_reply(text: str) -> bytes:
    """Encode an error, on one line."""
    line = text.replace("\r", " ").replace("\n", " ")
    return f"-{line}\r\n".encode("latin-1", "replace")


def text_of(frame: bytes) -> str:
    """Return the text of a simple string, an error or a bulk string."""
    start = frame.index(b"\r\n") + 2 if frame[:1] == b"$" else 1
    return frame[start:-2].decode("latin-1")


def split_array(frame: bytes) -> tuple[int, bytes]:
    """Return the length of an array, which is -1 for null, and its encoded items."""
    header, _, items = frame.partition(b"\r\n")
    return -1 if header == b"_" else int(header[1:]), items


class ReplySplitter:
    """An incremental splitter of RESP2 or RESP3 into whole replies and pushes."""

    def __init__(self) -> None:
        self.buffer: Final = bytearray()
        self._at = 0
        self._missing = 1
        """The number of values from `_at` on that belong to the current reply."""
        self._substitute = b""
        self._to_skip = 0
        """The number of bytes of a discarded string that have not arrived yet."""

    def discard(self, substitute: bytes) -> None:
        """From the next `feed` on, keep nothing of the incomplete reply, and return `substitute` in its place."""
        self._substitute = substitute

    def feed(self, data: bytes) -> list[bytes]:  # noqa: C901  # one loop without calls, because all replies pass it
        """Consume received bytes, and return the replies that they complete. Raises ValueError unless they are RESP."""
        if self._to_skip:
            data, self._to_skip = data[self._to_skip :], max(self._to_skip - len(data), 0)
        if buffer := self.buffer:
            buffer += data
        source = buffer or data  # a reply that arrives whole is not copied
        frames, start, size, at, missing = [], 0, len(source), self._at, self._missing
        while (end := source.find(b"\r\n", at)) >= 0:
            kind, after = source[at], end + 2
            if kind in _STRINGS:
                if (length := int(source[at + 1 : end])) >= 0:
                    after += length + 2
                if after > size and not self._substitute:
                    break
            elif kind in _LISTS or kind == _MAP:
                missing += max(int(source[at + 1 : end]), 0) * (2 if kind == _MAP else 1)
            elif kind not in _LINES:
                raise ValueError(f"a reply cannot start with {bytes(source[at : min(end, at + 20)])!r}")
            if missing > 1:
                at, missing = after, missing - 1
                continue
            frame = self._substitute or (bytes(memoryview(buffer)[start:after]) if buffer else data[start:after])
            frames.append(frame)
            # Like the messages of a channel, the next reply may differ only in its last value.
            head = 0 if self._substitute else at - start
            is_alike = 0 < head < size - after and source.startswith(frame[:head], after)
            at, start, self._substitute = after + head if is_alike else after, after, b""
        if buffer or start != size:
            self._keep(data, at if self._substitute else start, at, size)
        self._missing = missing
        return frames

    def _keep(self, data: bytes, start: int, at: int, size: int) -> None:
        """Keep the bytes from `start` on, which is beyond their `size` within a discarded string."""
        if self.buffer:
            del self.buffer[:start]
        elif start < size:
            self.buffer.extend(data[start:])
        self._at, self._to_skip = at - start, self._to_skip or max(start - size, 0)
