"""Timestamped text log of each replica's stdout and stderr; bytes that are not printable text are escaped."""

from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Final, Literal, NamedTuple, TypeAlias

from simulator.recording.run_file import RunFile
from simulator.scenarios.ids import NodeId
from trail.network.events import PRINTED
from util.terminal import as_text

Stream: TypeAlias = Literal["out", "err"]

_FIRST_BYTES: Final = 500_000
_LAST_BYTES: Final = 500_000
"""Maximum bytes kept from the start and from the end of a replica's output; the middle is omitted."""
_OVERHEAD_BYTES: Final = 100
"""Bytes that are counted per line or partial line, in addition to its content. Each line is an event of the page."""
_LINE_BYTES_MAX: Final = 4096
"""Maximum bytes buffered for an unterminated line before it is split."""


class _Chunk(NamedTuple):
    at: float
    stream: Stream
    content: bytes

    @property
    def weight(self) -> int:
        return len(self.content) + _OVERHEAD_BYTES * max(self.content.count(b"\n"), 1)


class OutputLog:
    """Output log of one replica. Each line is prefixed with the seconds since the first request and the stream name.

    The file is created only when the replica prints something.
    """

    def __init__(self, directory: Path, replica: NodeId, now: Callable[[], float]) -> None:
        self._file: Final = RunFile(directory / f"{replica}{PRINTED}")
        self._now: Final = now
        self._begun: Final[dict[Stream, _Chunk]] = {}
        """The incomplete last line of each stream."""
        self._first_bytes = 0
        self._last: Final[deque[_Chunk]] = deque()
        self._last_bytes = 0
        self._left_out_bytes = 0

    def listener(self, stream: Stream) -> Callable[[bytes], None]:
        """Return a callback that logs chunks read from `stream`."""
        return lambda content: self._hear(_Chunk(self._now(), stream, content))

    def close(self) -> None:
        """Write the buffered tail and any incomplete lines, and close the file."""
        if self._left_out_bytes:
            self._end_lines()
            self._write(self._now(), "out", f"[{self._left_out_bytes:,} bytes are left out here]".encode())
        for chunk in self._last:
            self._take(chunk)
        self._end_lines()
        self._file.close()

    def _hear(self, chunk: _Chunk) -> None:
        if self._first_bytes < _FIRST_BYTES:
            self._first_bytes += chunk.weight
            self._take(chunk)
            return
        self._last.append(chunk)
        self._last_bytes += chunk.weight
        while self._last_bytes > _LAST_BYTES:
            oldest = self._last.popleft()
            self._last_bytes -= oldest.weight
            self._left_out_bytes += len(oldest.content)

    def _take(self, chunk: _Chunk) -> None:
        begun = self._begun.pop(chunk.stream, None)
        at, content = (chunk.at, chunk.content) if begun is None else (begun.at, begun.content + chunk.content)
        *lines, rest = content.split(b"\n")
        for line in lines:
            self._write(at, chunk.stream, line)
            at = chunk.at
        while len(rest) >= _LINE_BYTES_MAX:
            self._write(at, chunk.stream, rest[:_LINE_BYTES_MAX])
            at, rest = chunk.at, rest[_LINE_BYTES_MAX:]
        if rest:
            self._begun[chunk.stream] = _Chunk(at, chunk.stream, rest)

    def _end_lines(self) -> None:
        for begun in self._begun.values():
            self._write(*begun)
        self._begun.clear()

    def _write(self, at: float, stream: Stream, line: bytes) -> None:
        text = as_text(line.removesuffix(b"\r").decode(errors="backslashreplace")).expandtabs()
        self._file.write(f"{at:9.3f} {stream} {text}\n".encode())
