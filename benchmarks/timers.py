"""The punctuality of timers on a quiet cluster of three nodes, and the cost of pending ones on an idle cluster.

A timer's delay is the leader's wall clock inside its command, less the timer's time.

CPU use is summed over the nodes of one cluster. It is measured alternately with `--pending` timers that are due in a
day, and with their schedules renamed to ordinary keys, so that the cluster has the same data but no timer.
"""

import statistics
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Final

import typed_raft
from protocol.objects import DUE
from tests.harness.ledger import Ledger
from tests.harness.nodes import Nodes, until
from tests.harness.runner import Parser, print_table

DAY_MS: Final = 86_400_000
LEAD_MS: Final = 3000
"""The time until the first timer, in which all are set."""
TIMERS_PER_CALL: Final = 200
OBJECTS: Final = 100
SETTLE_S: Final = 3.0


def add_options(parser: Parser) -> None:
    """Add the numbers of timers and the durations."""
    parser.number("--timers", 2000, "timers whose delay is measured", least=100)
    parser.number("--rate", 200, "timers that are due per second")
    parser.number("--pending", 100_000, "pending timers of the idle cluster")
    parser.number("--seconds", 5.0, "duration of each measurement of CPU use")
    parser.number("--rounds", 3, "measurements of CPU use with and without timers")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    """Measure the delays, and then the CPU use of the idle cluster."""
    served = "--objects", Ledger.__module__
    with Nodes(directory, options=served) as nodes, typed_raft.connect(nodes.addresses) as store:
        ledger, random = Ledger.open(store, "main"), Random(1)
        span_ms = 1000 * options.timers // options.rate
        delays_ms = [LEAD_MS + random.randrange(span_ms) for _ in range(options.timers)]
        for first in range(0, options.timers, TIMERS_PER_CALL):
            ledger.set(first, delays_ms[first : first + TIMERS_PER_CALL])
        time.sleep((LEAD_MS + span_ms) / 1000)
        until(ledger.is_idle, "timers are still pending")
        late_ms = [each.wall_late_ms for runs in dict(ledger.runs).values() for each in runs]
        if len(late_ms) != options.timers:
            yield f"{options.timers} timers ran {len(late_ms)} times"
        figures = statistics.median(late_ms), statistics.quantiles(late_ms, n=100)[-1], max(late_ms)
        print_table(("delay in ms", "median", "99%", "maximum"), ("", *(f"{each:.1f}" for each in figures)))

        for number, first in enumerate(range(0, options.pending, TIMERS_PER_CALL)):
            count = min(TIMERS_PER_CALL, options.pending - first)
            Ledger.open(store, str(number % OBJECTS)).set(first, [DAY_MS] * count)
        due = [key.decode() for key in store.keys(f"*/{DUE}")]
        rounds = []
        for _ in range(options.rounds):
            with_timers = _cpu_share(nodes, options.seconds)
            for key in due:
                store.rename(key, f"aside:{key}")
            rounds.append((_cpu_share(nodes, options.seconds), with_timers))
            for key in due:
                store.rename(f"aside:{key}", key)
    labels = "no timer", f"{options.pending:,} timers"
    rows = ((label, *(f"{each[at]:.2%}" for each in rounds)) for at, label in enumerate(labels))
    print_table(("idle, share of a core", *(f"round {each + 1}" for each in range(options.rounds))), *rows)


def _cpu_share(nodes: Nodes, seconds: float) -> float:
    time.sleep(SETTLE_S)
    before_s = sum(node.cpu_s for node in nodes.all)
    time.sleep(seconds)
    return (sum(node.cpu_s for node in nodes.all) - before_s) / seconds
