"""Detection of Python, Go, Java, C and C++ crash reports in the output of replicas."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from audit.reading.network.printed import PrintedLine

LINES_MAX: Final = 12
"""Maximum number of lines shown of one traceback. A longer one is cut in the middle, which is least informative."""

_LINES_KEPT: Final = 200
_BEGINNING: Final = re.compile(
    r"Traceback \(most recent call last\):"  # Python
    r"|panic: |fatal error: "  # Go
    r'|Exception in thread "|Caused by: [\w.$]+(Exception|Error)'  # Java
    r"|terminate called after|Segmentation fault|==\d+==\s?ERROR: |\S+: \S+:\d+: .*Assertion .* failed"  # C and C++
)
_CONTINUATION: Final = re.compile(
    r"\s|$|During handling of|The above exception|Caused by: |goroutine |main\.|created by |#\d"
)
_PYTHON: Final = "Traceback (most recent call last):"
_CHAINS: Final = ("During handling of", "The above exception")


@dataclass(frozen=True, slots=True, kw_only=True)
class Traceback:
    """A crash report that a replica printed, starting `at_s` seconds after the first request."""

    node: str
    at_s: float
    place: str
    lines: tuple[str, ...]


def tracebacks_in(printed: Iterable[PrintedLine]) -> Iterator[Traceback]:
    """Yield all tracebacks in time order. Each replica's stdout and stderr are scanned separately."""
    streams: dict[tuple[str, str], list[PrintedLine]] = {}
    for line in printed:
        streams.setdefault((line.node, line.stream), []).append(line)
    found = [each for lines in streams.values() for each in _in_stream(sorted(lines, key=lambda line: line.number))]
    yield from sorted(found, key=lambda each: (each.at_s, each.node))


def _in_stream(lines: list[PrintedLine]) -> Iterator[Traceback]:
    begun: list[PrintedLine] = []
    waits = is_chained = False
    for line in lines:
        text = line.text
        if begun and len(begun) < _LINES_KEPT and (waits or is_chained or _CONTINUATION.match(text)):
            begun.append(line)
            # A Python traceback ends with its first unindented line, which holds the exception message.
            waits = text.startswith(_PYTHON) or (waits and bool(_CONTINUATION.match(text)))
            is_chained = text.startswith(_CHAINS) or (is_chained and not text.strip())
            continue
        if begun:
            yield _traceback(begun)
            begun = []
        if _BEGINNING.search(text):
            begun, waits = [line], _PYTHON in text
    if begun:
        yield _traceback(begun)


def _traceback(lines: list[PrintedLine]) -> Traceback:
    first = lines[0]
    texts = tuple(line.text for line in lines if line.text.strip())
    if len(texts) > LINES_MAX:
        left_out = len(texts) - LINES_MAX + 1
        half = LINES_MAX // 2
        texts = (*texts[: half - 1], f"… {left_out} more lines in {first.file} …", *texts[-half:])
    return Traceback(node=first.node, at_s=first.at_s, place=f"{first.file}:{first.number}", lines=texts)
