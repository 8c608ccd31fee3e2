"""Overhead of the audit trail: the rate of SET on 64 connections with each level of `--trail`.

One cluster of three nodes per level runs on loopback, and their leaders are loaded in turn by `redis-benchmark`.

Target: the rate with `events`, the default, is at least 0.9 times the rate with `off`.
"""

from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.support.throughput import Workload, compare, redis_benchmark
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser, require

RATIO_MIN: Final = 0.9


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 9, "runs per level")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("redis-benchmark")
    with ExitStack() as stack:
        loads = {}
        for level in ("off", "events", "full"):
            nodes = stack.enter_context(Nodes(directory / level, options=("--trail", level)))
            loads[level] = partial(redis_benchmark, nodes.leader().endpoint.port, nodes.all, Workload("SET", 64))
        ratios = compare("Trail level", loads, options.rounds)
    if ratios["events"] < RATIO_MIN:
        yield f"the target for `events` is a ratio of {RATIO_MIN}"
