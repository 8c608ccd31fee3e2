"""Text formatting of tables and latency statistics."""

from collections.abc import Iterator, Sequence

from audit.summary.requests import Latency
from util.tables import ALL_BUT_FIRST, aligned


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
    """Return `rows` as aligned text: the first column is left-aligned and all others are right-aligned."""
    return map(Row, aligned(rows, right=ALL_BUT_FIRST))
