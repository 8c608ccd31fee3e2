"""SortedMap: the latency of a query for the first ten entries of a large map, relative to a map of 100.

One client calls the leader of three nodes on loopback. The calls alternate between the maps, and the output has their
medians. The target is a ratio of at most 2.
"""

import statistics
import time
from argparse import Namespace
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Final

import typed_raft
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser
from typed_raft import Replicated, SortedMap, command, query

SMALL: Final = 100
RATIO_MAX: Final = 2
_FILL_STEP: Final = 2000


class Ranking(Replicated):
    """Names by number."""

    names: SortedMap[int, str]

    @command
    def fill(self, start: int, end: int) -> None:
        """Add the entries of a range."""
        self.names.update((number, f"name {number}") for number in range(start, end))

    @query
    def ten(self, reverse: bool) -> list[tuple[int, str]]:
        """Return the first or last ten entries."""
        return [(number, self.names[number]) for number in islice(self.names.irange(reverse=reverse), 10)]


def add_options(parser: Parser) -> None:
    """Add the sizes of the benchmark."""
    parser.number("--entries", 200_000, "size of the large map")
    parser.number("--calls", 1000, "number of queries of each kind")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    """Print the latencies, and yield a failure for a wrong result or a missed target."""
    with Nodes(directory, options=("--objects", __name__)) as nodes, typed_raft.connect(nodes.leader().name) as store:
        rankings, began = {size: Ranking.open(store, str(size)) for size in (SMALL, options.entries)}, time.monotonic()
        for size, ranking in rankings.items():
            for start in range(0, size, _FILL_STEP):
                ranking.fill(start, min(start + _FILL_STEP, size))
        print(f"Filled at {sum(rankings) / (time.monotonic() - began):,.0f} entries per second.")
        for end, reverse in ("first", False), ("last", True):
            seconds: dict[int, list[float]] = {size: [] for size in rankings}
            for size, ranking in [*rankings.items()] * options.calls:
                began, entries = time.perf_counter(), ranking.ten(reverse)
                seconds[size].append(time.perf_counter() - began)
                if [number for number, _ in entries] != list(range(size)[:: -1 if reverse else 1][:10]):
                    yield f"the {end} ten of {size:,} entries were {entries}"
                    return
            small, large = (1000 * statistics.median(seconds[size]) for size in (SMALL, options.entries))
            print(
                f"The {end} ten: {small:.2f} ms of {SMALL}, {large:.2f} ms of {options.entries:,}: {large / small:.2f}x"
            )
            if large > RATIO_MAX * small:
                yield f"the {end} ten entries cost over {RATIO_MAX} times as much in the large map"
