"""The crash reports in the output of replicas, with their stacks."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from audit.reading.network.printed import PrintedLine
from util.crash_reports import crash_reports

LINES_MAX: Final = 12
"""Maximum number of lines shown of one traceback. A longer one is cut in the middle, which is least informative."""

_CONTINUATION: Final = re.compile(
    r"\s|$|During handling of|The above exception|Caused by: |goroutine |main\.|created by |#\d"
)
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
    error_ends = {each.begin: each.error_end for each in crash_reports([line.text for line in lines])}
    begun: list[PrintedLine] = []
    error_end, is_chained = -1, False
    for index, line in enumerate(lines):
        if begun and not (index <= error_end or is_chained or _CONTINUATION.match(line.text)):
            yield _traceback(begun)
            begun = []
        if begun or index in error_ends:
            begun.append(line)
            error_end = max(error_end, error_ends.get(index, -1))
            is_chained = line.text.startswith(_CHAINS) or (is_chained and not line.text.strip())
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
