"""Recognition of the error in what a crashed program has printed. In most languages, it is not the last line."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

PYTHON: Final = "Traceback (most recent call last)"
_ERROR: Final = re.compile(
    r"panic: |fatal error: "  # Go
    r'|Exception in thread "|Unhandled exception\. '  # Java, Kotlin and Scala; C#
    r"|\S.*:\d+:in [`'].*\([A-Z][\w:]*\)$|\S+\.rb:\d+: syntax error"  # Ruby
    r"|\*\* \([\w.]+\) |(PHP )?Fatal error: |Died at "  # Elixir; PHP; Perl
    r"|.*Assertion .* failed|==\d+==\s?ERROR: "  # C and C++
)
_JAVASCRIPT_ERROR: Final = re.compile(r"(error: )?(Uncaught )?(\(in promise\) )?\[?\w*(Error|Exception|Rejection)\b")
_JAVASCRIPT_PLACE: Final = re.compile(r"\S.*:\d+$")
_JAVASCRIPT_HEAD_LINES: Final = 6
"""Node.js prints the place, the source line and a caret before the error."""
_CONTINUED: Final = re.compile(r"thread '.*' (\(\d+\) )?panicked at .*:$|terminate called after")
"""Rust and C++ print the message on the next line."""


class CrashReport(NamedTuple):
    """The line at which a crash report begins, and its error in one line."""

    begin: int
    error: str


def last_crash_report(lines: Sequence[str]) -> CrashReport | None:
    """Return the last crash report among lines of output, or None if none is recognized."""
    has_javascript_stack = False
    for index in reversed(range(len(lines))):
        line = lines[index]
        if line.startswith(PYTHON):
            return CrashReport(index, next((each for each in lines[index + 1 :] if each[:1].strip()), lines[-1]))
        if _CONTINUED.match(line):
            return CrashReport(index, " ".join(each.strip() for each in lines[index : index + 2]))
        if _ERROR.match(line) or (line.startswith("thread '") and "' panicked at " in line):
            return CrashReport(index, line)
        if has_javascript_stack and _JAVASCRIPT_ERROR.match(line):
            before = range(max(index - _JAVASCRIPT_HEAD_LINES, 0), index)
            return CrashReport(next((each for each in before if _JAVASCRIPT_PLACE.match(lines[each])), index), line)
        has_javascript_stack = has_javascript_stack or line.startswith(("    at ", "Node.js v"))
    return None


def error_in(output: str) -> str:
    """Return the error of the last crash report in `output`, or else its last line."""
    lines = output.strip().splitlines()
    report = last_crash_report(lines)
    return "".join(lines[-1:]) if report is None else report.error
