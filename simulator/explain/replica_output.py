"""Extraction of error messages and tracebacks from a replica's output log, to explain an exit or a hang."""

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from trail.network.events import PRINTED
from util.crash_reports import PYTHON, last_crash_report

_BYTES_READ: Final = 200_000
_TEXT_AT: Final = 14
"""Column at which the text of a log line starts, after the timestamp and the stream name."""
_LINES_SHOWN: Final = 6
_LIBRARIES: Final = ("/lib/python", "/lib64/python", "/site-packages/", "<frozen ")


class Line(NamedTuple):
    """One line of a replica's output, with its time in seconds since the first request."""

    at: float
    text: str


def last_printed(directory: Path, replica: str) -> list[Line]:
    """Return the lines in the last 200 kB of a replica's output log; empty if there is no log."""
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
    """Return the lines from the start of the last traceback or panic onward, or the last three lines if there
    is none.
    """
    report = last_crash_report(lines)
    return list(lines[-3:] if report is None else lines[report.begin :])


def summarize_error(error_lines: Sequence[str]) -> list[str]:
    """Shorten an error's lines; for a Python traceback, keep the last frame in the replica's own code and the
    exception.
    """
    error_lines = [line for line in error_lines if line.strip()]
    left_out = len(error_lines) - _LINES_SHOWN
    if left_out <= 1:
        return list(error_lines)
    if not error_lines[0].startswith(PYTHON):
        return [*error_lines[:_LINES_SHOWN], f"… {left_out:,} more lines …"]
    frames = [index for index, line in enumerate(error_lines) if line.startswith('  File "')]
    own = [index for index in frames if not any(part in error_lines[index] for part in _LIBRARIES)]
    here = (own or frames or [1])[-1]
    between = [line for line in error_lines[here + 2 : -1] if line.strip(" ~^")]
    return [error_lines[0], "  …", *error_lines[here : here + 2], *(["  …"] if between else []), error_lines[-1]]
