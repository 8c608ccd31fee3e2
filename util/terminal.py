"""Safe terminal output of user-supplied text, such as captions and file names."""

import io
import json
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from typing import Final, TextIO, cast

CONTROLS: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""Control and bidirectional-override characters, except tab and newline."""
_NOT_ASCII: Final = re.compile(r"[^\x00-\x7f]")


def as_text(text: str) -> str:
    """Escape control characters (`\\x1b`), so that the text cannot control the terminal."""
    return CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)


def as_line(text: str) -> str:
    """Escape line breaks too, so that a name cannot pass for another line of the output."""
    return as_text(text).replace("\n", "\\n")


class _EscapingStream:
    """A text stream that escapes control characters, and those that its encoding lacks, as JSON does."""

    def __init__(self, stream: TextIO) -> None:
        self.stream: Final = stream

    def __getattr__(self, name: str) -> object:
        return getattr(self.stream, name)

    def write(self, text: str, /) -> int:
        escaped = CONTROLS.sub(_as_json, text)
        if not (escaped.isascii() or self.stream.encoding in {"utf-8", None}):
            escaped = _NOT_ASCII.sub(self._encodable, escaped)
        self.stream.write(escaped)
        return len(text)

    def writelines(self, lines: Iterable[str], /) -> None:
        for line in lines:
            self.write(line)

    def _encodable(self, found: re.Match[str]) -> str:
        return found[0] if found[0].encode(self.stream.encoding, "ignore") else _as_json(found)


def _as_json(found: re.Match[str]) -> str:
    return json.dumps(found[0])[1:-1]


@contextmanager
def escaping_output() -> Iterator[None]:
    """Keep all text on standard output and standard error from controlling the terminal. JSON keeps its meaning."""
    with ExitStack() as stack:
        for redirect, stream in (redirect_stdout, sys.stdout), (redirect_stderr, sys.stderr):
            if stream:  # a closed one is None
                stack.enter_context(redirect(cast("TextIO", _EscapingStream(stream))))
        yield


def unescaped(stream: TextIO) -> TextIO:
    """Return a standard stream without the effect of `escaping_output`, for colours and live displays."""
    given: object = stream
    return given.stream if isinstance(given, _EscapingStream) else stream


def show_any_character() -> None:
    """Make standard output escape characters that its encoding lacks (`\\xe9`), as standard error does."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
