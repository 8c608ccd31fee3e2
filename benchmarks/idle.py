"""Wake-ups and CPU time of an idle cluster of three nodes. It needs Linux.

A wake-up is a voluntary context switch of any thread of a node. Each round starts a new cluster, because the count
depends on which periodic messages happen to coincide. The output has the medians of all rounds.

With `--against`, a cluster of that checkout runs at the same time, so that both meet the same load.
"""

import time
from argparse import Namespace
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.nodes import ROOT, Node, Nodes
from tests.harness.resource_usage import wake_ups
from tests.harness.runner import MissingError, Parser, print_table

SETTLE_S: Final = 3.0
"""Seconds for the work that follows a start, such as the first scrub."""

FIGURES: Final = (
    "Wake-ups of the leader",
    "Wake-ups of a follower",
    "CPU time of the leader, ms",
    "CPU time of a follower, ms",
    "CPU time of all nodes, ms",
)


def totals(leader: Node, *followers: Node) -> tuple[float, ...]:
    """Return the `FIGURES` since the nodes started."""
    leader_ms, followers_ms = 1000 * leader.cpu_s, 1000 * sum(node.cpu_s for node in followers)
    woken = sum(wake_ups(node.pid) for node in followers) / len(followers)
    return wake_ups(leader.pid), woken, leader_ms, followers_ms / len(followers), leader_ms + followers_ms


def measure(directory: Path, checkouts: Sequence[Path], seconds: float) -> list[list[float]]:
    """Return the `FIGURES` per second of a new cluster of each checkout."""
    with ExitStack() as stack:
        started = [stack.enter_context(Nodes(directory / str(n), checkout=each)) for n, each in enumerate(checkouts)]
        clusters = [(nodes.leader(), *nodes.followers()) for nodes in started]
        time.sleep(SETTLE_S)
        began, before = time.monotonic(), [totals(*nodes) for nodes in clusters]
        time.sleep(seconds)
        elapsed_s, after = time.monotonic() - began, [totals(*nodes) for nodes in clusters]
    return [[(b - a) / elapsed_s for a, b in zip(*pair, strict=True)] for pair in zip(before, after, strict=True)]


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 5, "clusters of each checkout")
    parser.number("--seconds", 5, "duration of each measurement")
    parser.path("--against", "also measure the checkout in this directory")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    if not Path("/proc/self/task").is_dir():
        raise MissingError("Linux's /proc")
    checkouts = [ROOT] if options.against is None else [ROOT, options.against]
    rounds = [measure(directory / f"round{n}", checkouts, options.seconds) for n in range(options.rounds)]
    rows = []
    for n, figure in enumerate(FIGURES):
        row = [figure, *(f"{median(each[c][n] for each in rounds):.1f}" for c in range(len(checkouts)))]
        if options.against is not None:
            ratios = [ours[n] / theirs[n] for ours, theirs in rounds]
            row.append(f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        rows.append(row)
    print_table(
        ("Per second", "This checkout", *([] if options.against is None else [options.against, "Ratio"])), *rows
    )
    return ()
