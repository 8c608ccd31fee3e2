"""Parser of the replicas' captured output. Each line is `SECONDS out|err TEXT`, timed from the first request."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, Literal, NamedTuple, TypeAlias

from audit.reading.problems import Problem, damage
from trail.network.events import PRINTED

Stream: TypeAlias = Literal["out", "err"]

_LINE: Final = re.compile(r" *(-?\d{1,12}\.\d{3}) (out|err) (.*)", re.DOTALL)
_BLOCK_BYTES: Final = 3000
"""Minimum bytes of a flushed buffer. Libraries have 4 kB or more, and a line may lie across two of them."""
_BLOCK_GAP_S: Final = 0.01


class PrintedLine(NamedTuple):
    """A line that a replica printed on stdout or stderr."""

    at_s: float
    """Capture time in seconds from the first request, with millisecond precision."""
    node: str
    number: int
    """Line number in the capture file."""
    stream: Stream
    text: str

    @property
    def file(self) -> str:
        """The name of the capture file that contains the line."""
        return f"{self.node}{PRINTED}"


class Printed:
    """The captured output of all replicas of a run, in time order. The simulator keeps at most 1 MB per replica."""

    def __init__(self, directory: Path) -> None:
        """Read all capture files in `directory`. Raises OSError."""
        self._problems: Final[list[Problem]] = []
        files = sorted(path for path in directory.iterdir() if path.name.endswith(PRINTED))
        lines = [line for path in files for line in self._lines_of(path)]
        self.lines: Final = tuple(sorted(lines, key=lambda line: line.at_s))

    @property
    def problems(self) -> tuple[Problem, ...]:
        """The first malformed line of each capture file."""
        return tuple(self._problems)

    def _lines_of(self, path: Path) -> Iterator[PrintedLine]:
        node, is_damaged = path.name.removesuffix(PRINTED), False
        for number, text in enumerate(path.read_bytes().split(b"\n"), 1):
            line = printed_line(node, number, text)
            if line is not None:
                yield line
            elif text and not is_damaged:
                is_damaged = True
                self._problems.append(
                    damage(f"{path.name}:{number}", "invalid line: expected a time and a stream name.")
                )


def printing_in_blocks(lines: Iterable[PrintedLine]) -> list[str]:
    """Return the replicas whose stdout came only in large bursts of several lines, as it does from a full buffer."""
    bursts: dict[str, list[list[PrintedLine]]] = {}
    for line in lines:
        if line.stream == "out":
            own = bursts.setdefault(line.node, [])
            if not own or line.at_s - own[-1][-1].at_s > _BLOCK_GAP_S:
                own.append([])
            own[-1].append(line)

    def is_block(burst: list[PrintedLine]) -> bool:
        is_sudden = len(burst) > 1 and burst[-1].at_s - burst[0].at_s <= _BLOCK_GAP_S
        return is_sudden and sum(len(line.text) + 1 for line in burst) >= _BLOCK_BYTES

    return sorted(node for node, own in bursts.items() if all(map(is_block, own)))


def printed_line(node: str, number: int, text: bytes) -> PrintedLine | None:
    """Parse one line of the capture file of `node`; return None if it is malformed."""
    found = _LINE.fullmatch(text.decode(errors="backslashreplace"))
    if found is None:
        return None
    return PrintedLine(float(found[1]), node, number, "err" if found[2] == "err" else "out", found[3])
