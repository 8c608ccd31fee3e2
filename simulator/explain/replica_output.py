"""What a replica printed, as far as it says why it ended or hangs."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from trail.network.events import PRINTED

_BYTES_READ: Final = 200_000
_TEXT_AT: Final = 14
"""Behind the time and the stream, each in a column of its own."""
_LINES_SHOWN: Final = 6
_LIBRARIES: Final = ("/lib/python", "/lib64/python", "/site-packages/", "<frozen ")
_TRACEBACK: Final = "Traceback (most recent call last)"
_FRAMES: Final = (_TRACEBACK, "panic:", "Exception in thread", "Died at", "fatal error:")


class Line(NamedTuple):
    """Seconds from the first request, as in the file, and what was printed."""

    at: float
    text: str


def last_printed(directory: Path, replica: str) -> list[Line]:
    """The last that a replica printed; nothing where there is no file."""
    with contextlib.suppress(OSError), (directory / f"{replica}{PRINTED}").open("rb") as file:
        file.seek(0, 2)
        file.seek(max(file.tell() - _BYTES_READ, 0))
        lines = file.read().decode(errors="replace").splitlines()
        return [line for each in lines if (line := _line(each)) is not None]
    return []


def _line(text: str) -> Line | None:
    try:
        return Line(float(text[:9]), text[_TEXT_AT:])
    except ValueError:
        return None


def last_error(lines: Sequence[str]) -> list[str]:
    """From where the last error begins to its end; the last lines where there is none."""
    begins = max((index for index, line in enumerate(lines) if line.startswith(_FRAMES)), default=None)
    return list(lines[-3:] if begins is None else lines[begins:])


def summarize_error(error_lines: Sequence[str]) -> list[str]:
    """The lines of it that tell most: of a traceback of Python, where the replica's own code was, and the error."""
    left_out = len(error_lines) - _LINES_SHOWN
    if left_out <= 1:
        return list(error_lines)
    if not error_lines[0].startswith(_TRACEBACK):
        return [*error_lines[:_LINES_SHOWN], f"… {left_out:,} more lines …"]
    frames = [index for index, line in enumerate(error_lines) if line.startswith('  File "')]
    own = [index for index in frames if not any(part in error_lines[index] for part in _LIBRARIES)]
    here = (own or frames or [1])[-1]
    between = [line for line in error_lines[here + 2 : -1] if line.strip(" ~^")]
    return [error_lines[0], "  …", *error_lines[here : here + 2], *(["  …"] if between else []), error_lines[-1]]
