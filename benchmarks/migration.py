"""Rate and memory of `typed-raft import`, compared with pipelined SET of the same keys.

Three new nodes on loopback get small string keys at their leader, alternately from an RDB file and from
`redis-cli --pipe`, which sends prepared SET commands on one connection without waiting. The import's time includes its
start and its checking pass. The exit code is 1 if there was an election, if the import reaches less than 0.7 of the
rate of SET, or if it needs 200 MB.
"""

import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from kvstore.rdb.model import Key, Value
from kvstore.rdb.primitives import VERSION
from kvstore.rdb.writer import encode_file
from server.net.resp_connection import encode_commands
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import ROOT, Node, Nodes

KEYS: Final = 1_000_000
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
        with subprocess.Popen(command(leader), stdin=file, stdout=subprocess.DEVNULL, cwd=ROOT) as client:  # noqa: S603 - fixed commands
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


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark, print one line per round and the verdict, and return the exit code."""
    parser = benchmark_parser("migration", __doc__)
    parser.add_argument("--keys", type=int, default=KEYS, help="number of keys (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=2, help="number of runs of each load (default: %(default)s)")
    parsed = parser.parse_args(arguments)
    if shutil.which("redis-cli") is None:
        parser.error("redis-cli is not installed")
    ratios, memory_mb = [], 0.0
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        with (directory / "rdb").open("wb") as rdb, (directory / "commands").open("wb") as commands:
            keys = (Key(0, key, None, Value("string", [(value,)])) for key, value in _pairs(parsed.keys))
            rdb.writelines(encode_file(keys, VERSION))
            commands.writelines(encode_commands([("SET", *pair)], "latin-1") for pair in _pairs(parsed.keys))
        for _ in range(parsed.rounds):
            piped = _load(directory, _set_command, directory / "commands", parsed.keys)
            imported = _load(directory, _import_command, directory / "rdb", parsed.keys)
            ratios.append(piped.seconds / imported.seconds)
            memory_mb = max(memory_mb, imported.memory_mb)
            print(
                f"SET: {parsed.keys / piped.seconds:,.0f} keys/s; import: {parsed.keys / imported.seconds:,.0f} keys/s"
            )
    ratio = statistics.median(ratios)
    print(f"Import reaches {ratio:.2f} of the rate of SET (target: {RATIO_MIN}), in at most {memory_mb:.0f} MB.")
    return 0 if ratio >= RATIO_MIN and memory_mb < MEMORY_MAX_MB else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
