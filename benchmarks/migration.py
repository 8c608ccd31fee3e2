"""Rate and memory of `typed-raft import`, compared with pipelined SET of the same keys.

Three new nodes on loopback get small string keys at their leader, alternately from an RDB file and from
`redis-cli --pipe`, which sends prepared SET commands on one connection without waiting. The import's time includes its
start and its checking pass.

Targets: no election, at least 0.7 times the rate of SET, and less than 200 MB.
"""

import os
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from kvstore.rdb.model import Key, Value
from kvstore.rdb.primitives import VERSION
from kvstore.rdb.writer import encode_file
from protocol.net.resp_connection import encode_commands
from tests.harness.nodes import ROOT, Node, Nodes
from tests.harness.runner import Parser, require

RATIO_MIN: Final = 0.7
MEMORY_MAX_MB: Final = 200


class Run(NamedTuple):
    """The duration of one load, and the peak resident memory of its client."""

    seconds: float
    memory_mb: float


def _pairs(count: int) -> Iterator[tuple[str, str]]:
    return ((f"key:{number:012}", f"value:{number:026}") for number in range(count))


def _load(directory: Path, command: Callable[[Node], Sequence[str]], source: Path, count: int) -> Run:
    """Start a cluster, and run a client with `source` as its standard input. Raises if the cluster had an election."""
    with Nodes(Path(tempfile.mkdtemp(dir=directory))) as nodes, source.open("rb") as file:
        leader, began = nodes.leader(), time.monotonic()
        with subprocess.Popen(command(leader), stdin=file, stdout=subprocess.DEVNULL, cwd=ROOT) as client:
            _, status, usage = os.wait4(client.pid, 0)
        seconds = time.monotonic() - began
        with leader.endpoint.connect() as connection:
            if status or connection.dbsize() != count:
                raise RuntimeError(f"{command(leader)} did not write all keys")
    return Run(seconds, usage.ru_maxrss / (1e6 if sys.platform == "darwin" else 1e6 / 1024))


def _import_command(node: Node) -> Sequence[str]:
    return sys.executable, "-m", "typed_raft", "import", "-", node.name


def _set_command(node: Node) -> Sequence[str]:
    return "redis-cli", "-h", node.endpoint.host, "-p", str(node.endpoint.port), "--pipe", "--pipe-timeout", "0"


def add_options(parser: Parser) -> None:
    parser.number("--keys", 1_000_000, "number of keys")
    parser.number("--rounds", 2, "runs of each load")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("redis-cli")
    count, ratios, memory_mb = options.keys, [], 0.0
    with (directory / "rdb").open("wb") as rdb, (directory / "commands").open("wb") as commands:
        keys = (Key(0, key, None, Value("string", [(value,)])) for key, value in _pairs(count))
        rdb.writelines(encode_file(keys, VERSION))
        commands.writelines(encode_commands([("SET", *pair)], "latin-1") for pair in _pairs(count))
    for _ in range(options.rounds):
        piped = _load(directory, _set_command, directory / "commands", count)
        imported = _load(directory, _import_command, directory / "rdb", count)
        ratios.append(piped.seconds / imported.seconds)
        memory_mb = max(memory_mb, imported.memory_mb)
        print(f"SET: {count / piped.seconds:,.0f} keys/s; import: {count / imported.seconds:,.0f} keys/s")
    print(f"Import reaches {median(ratios):.2f} of the rate of SET, in at most {memory_mb:.0f} MB.")
    if median(ratios) < RATIO_MIN or memory_mb >= MEMORY_MAX_MB:
        yield f"the targets are {RATIO_MIN} and {MEMORY_MAX_MB} MB"
