"""Plain-text tables for the command line."""

from collections.abc import Container, Iterator, Sequence
from typing import Final

ALL_BUT_FIRST: Final = range(1, 100)
"""The right-aligned columns of a table that has a name and then figures in each row."""


def aligned(rows: Sequence[Sequence[str]], *, right: Container[int] = ()) -> Iterator[str]:
    """Yield the rows of a table as lines. The columns with an index in `right` are right-aligned."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        cells = (cell.rjust(widths[at]) if at in right else cell.ljust(widths[at]) for at, cell in enumerate(row))
        yield "  ".join(cells).rstrip()
