"""Text formatting of tables and latency statistics."""

from collections.abc import Iterator, Sequence

from audit.summary.requests import Latency


class Row(str):
    """A line of a table, which is never wrapped."""

    __slots__ = ()


def latency_line(kind: str, latency: Latency, where: str) -> str:
    """Format the latencies of one kind of request; `where` describes where they were measured."""
    return (
        f"{kind:<9} answered in {latency.median_ms:.2f} ms (median), {latency.p99_ms:.2f} ms (p99), "
        f"{latency.worst_ms:.2f} ms (worst of {latency.count}) {where}"
    )


def table(rows: Sequence[Sequence[str]]) -> Iterator[Row]:
    """Yield `rows` as aligned text: the first column is left-aligned and all others are right-aligned."""
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    for first, *others in rows:
        cells = [first.ljust(widths[0]), *(cell.rjust(width) for cell, width in zip(others, widths[1:], strict=True))]
        yield Row("  ".join(cells).rstrip())
