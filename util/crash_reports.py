"""Recognition of the error in what a crashed program has printed. In most languages, it is not the last line."""

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

PYTHON: Final = "Traceback (most recent call last)"
_ERROR: Final = re.compile(
    r"panic: |fatal error: "  # Go
    r'|Exception in thread "|Unhandled exception\. '  # Java, Kotlin and Scala; C#
    r"|\S.*:\d+:in [`'].*\([A-Z][\w:]*\)$|\S+\.rb:\d+: syntax error"  # Ruby
    r"|\*\* \([\w.]+\) |(PHP )?Fatal error: |Died at "  # Elixir; PHP; Perl
    r"|.*Assertion .* failed|==\d+==\s?ERROR: |.*Segmentation fault"  # C and C++
    r"|thread '.*' panicked at "  # Rust before 1.73
)
_JAVA_CAUSE: Final = re.compile(r"Caused by: [\w.$]+(Exception|Error)")
_PYTHON_SYNTAX: Final = re.compile(r'  File ".*", line \d+\n(    .*\n)*(?P<error>(Syntax|Indentation|Tab)Error: .*)')
"""Python prints no traceback for a syntax error in the main file."""
_PYTHON_SYNTAX_LINES: Final = 4
_STACK_LINES_MAX: Final = 1_100
_JAVASCRIPT_ERROR: Final = re.compile(r"(error: )?(Uncaught )?(\(in promise\) )?\[?\w*(Error|Exception|Rejection)\b")
_JAVASCRIPT_PLACE: Final = re.compile(r"\S.*:\d+$")
_JAVASCRIPT_HEAD_LINES: Final = 6
"""Node.js prints the place, the source line and a caret before the error."""
_CONTINUED: Final = re.compile(r"thread '.*' (\(\d+\) )?panicked at .*:$|terminate called after")
"""Rust and C++ print the message on the next line."""


class CrashReport(NamedTuple):
    """The indexes of the lines at which a crash report begins and at which its error ends, and the error in a line."""

    begin: int
    error_end: int
    error: str


def crash_reports(lines: Sequence[str]) -> Iterator[CrashReport]:
    """Yield the crash reports among lines of output, the last one first."""
    has_javascript_stack = False
    for index in reversed(range(len(lines))):
        line, report = lines[index], _report_at(lines, index)
        if report is None and has_javascript_stack and _JAVASCRIPT_ERROR.match(line):
            before = range(max(index - _JAVASCRIPT_HEAD_LINES, 0), index)
            report = CrashReport(
                next((each for each in before if _JAVASCRIPT_PLACE.match(lines[each])), index), index, line
            )
        has_javascript_stack = report is None and (has_javascript_stack or line.startswith(("    at ", "Node.js v")))
        if report is not None:
            yield report


def _report_at(lines: Sequence[str], index: int) -> CrashReport | None:
    line = lines[index]
    if PYTHON in line:
        end = next((each for each in range(index + 1, len(lines)) if lines[each][:1].strip()), len(lines) - 1)
        return CrashReport(index, end, lines[end])
    if _CONTINUED.match(line):
        return CrashReport(index, index + 1, " ".join(each.strip() for each in lines[index : index + 2]))
    if _ERROR.match(line) or (_JAVA_CAUSE.match(line) and not _ERROR.match(_head_of_stack(lines, index))):
        return CrashReport(index, index, line)
    if line.startswith('  File "'):
        found = _PYTHON_SYNTAX.match("\n".join(lines[index : index + _PYTHON_SYNTAX_LINES]))
        if found and PYTHON not in _head_of_stack(lines, index):
            return CrashReport(index, index + found[0].count("\n"), found["error"])
    return None


def _head_of_stack(lines: Sequence[str], index: int) -> str:
    """Return the line above the stack frames and causes that precede line `index`."""
    before = reversed(lines[max(index - _STACK_LINES_MAX, 0) : index])
    return next((each for each in before if each[:1].strip() and not each.startswith("Caused by: ")), "")


def last_crash_report(lines: Sequence[str]) -> CrashReport | None:
    """Return the last crash report among lines of output, or None if none is recognized."""
    return next(crash_reports(lines), None)


def error_in(output: str) -> str:
    """Return the error of the last crash report in `output`, or else its last line."""
    lines = output.strip().splitlines()
    report = last_crash_report(lines)
    return "".join(lines[-1:]) if report is None else report.error
