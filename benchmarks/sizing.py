"""Bytes per key, and the peak memory of a full node, for each shape of `tests/harness/real_data.py`.

A leader and a learner run on loopback; a third node would only cost time. The steps for each shape:

- `fill`: one client writes keys until `used_memory` is within 1% of `--memory`.
- `catch-up`: the learner is frozen until the leader has compacted its log, and then installs a snapshot.
- `restart`: the learner is killed and started.
- `backup`: that command reads from the learner.

The bytes per key are those of `used_memory`, here and in `redis-server`. Each step shows the highest peak of both
processes since their start, in MB. The factor is the one that the sizing rule would need. Linux only.

Target: no peak exceeds the sizing rule of docs/operations.md.
"""

import signal
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from benchmarks.churn import BEYOND_THE_LOG, MEMORY_MB
from benchmarks.large_store import GIVE_UP_S, wait_for_catch_up
from benchmarks.ordinary_data import restart, run_tool
from tests.harness.nodes import Endpoint, Node, Nodes, until
from tests.harness.programs import redis_server
from tests.harness.real_data import SHAPES, write
from tests.harness.resource_usage import memory_mb
from tests.harness.runner import Parser, require

STEPS: Final = ("catch-up", "restart", "backup")
_FILLER: Final = b"x" * 100_000
_KEYS_AT_ONCE: Final = 10_000


def used_bytes(endpoint: Endpoint) -> int:
    """Return `used_memory`."""
    with endpoint.connect(timeout_s=GIVE_UP_S) as client:
        return int(client.info("memory")["used_memory"])


def fill(leader: Node, learner: Node, shape: str, limit: int) -> int:
    """Write keys until the data nearly has `limit` bytes, and return their number."""
    count = 0
    while (used := used_bytes(leader.endpoint)) < 0.99 * limit:
        more = min(int(0.9 * (0.995 * limit - used) * count / used), _KEYS_AT_ONCE) if count else 1000
        write(leader.endpoint.port, map(SHAPES[shape], range(count, count + more)))
        wait_for_catch_up(learner, leader)
        count += more
    return count


def catch_up(nodes: Nodes, leader: Node, learner: Node) -> None:
    """Make the learner install a snapshot while it holds all data; raises TimeoutError if it has not needed one."""

    def installed() -> int:
        return sum(file.read_bytes().count(b'"snapshot.installed"') for file in learner.directory.rglob("*.jsonl"))

    before = installed()
    learner.signal(signal.SIGSTOP)
    for _ in range(BEYOND_THE_LOG):
        write(leader.endpoint.port, [("MSET", *(word for n in range(10) for word in (f"filler:{n}", _FILLER)))])
    learner.signal(signal.SIGCONT)
    wait_for_catch_up(learner, leader)
    until(lambda: installed() > before, "the learner has installed no snapshot")
    node = learner.id()  # that event precedes the sync, and a restart before the sync would repeat the catch-up
    until(lambda: nodes.members(leader).get(node, {}).get("behind") == 0, "the snapshot is not durable", GIVE_UP_S)


def bytes_in_redis(directory: Path, shape: str, count: int) -> float:
    """Return the bytes per key that Redis needs for the same keys."""
    with redis_server(directory) as port:
        empty = used_bytes(Endpoint(port=port))
        write(port, map(SHAPES[shape], range(count)))
        return (used_bytes(Endpoint(port=port)) - empty) / count


def measure(shape: str, directory: Path, options: Namespace) -> float:
    """Print the row of one shape, and return its peak in MB."""
    with Nodes(directory, options=("--memory", str(options.memory)), size=1, checkout=options.checkout) as nodes:
        nodes.elections.end()
        leader = nodes.leader()
        (learner := nodes.add("--join", leader.name, "--learner")).start()
        learner.wait_until_serving()
        count = fill(leader, learner, shape, options.memory * 10**6 - 11 * len(_FILLER))
        sizes = count, used_bytes(leader.endpoint) / count, bytes_in_redis(directory, shape, count)
        print(f"{shape:10}", *(f"{each:10,.0f}" for each in sizes), end=" ")
        steps = {
            "fill": lambda: None,
            "catch-up": lambda: catch_up(nodes, leader, learner),
            "restart": lambda: restart(nodes),
            "backup": lambda: run_tool(nodes, "backup", directory / "data.backup"),
        }
        peaks_mb = []
        for step in ("fill", *options.steps):
            steps[step]()
            peaks_mb.append(max(memory_mb(node.pid, "VmHWM") for node in nodes.all))
            print(f"{peaks_mb[-1]:10,.0f}", end=" ", flush=True)
    print(f"{(max(peaks_mb) - MEMORY_MB[1]) / options.memory:10.2f}", flush=True)
    return max(peaks_mb)


def add_options(parser: Parser) -> None:
    parser.some_of("--shapes", tuple(SHAPES))
    parser.some_of("--steps", STEPS)
    parser.number("--memory", 200, "the limit in MB", least=10)
    parser.path("--checkout", "measure the code in this directory, such as an earlier release")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("redis-server")
    limit_mb = MEMORY_MB[0] * options.memory + MEMORY_MB[1]
    print(
        "shape     ", *(f"{each:>10}" for each in ("keys", "bytes/key", "in Redis", "fill", *options.steps, "factor"))
    )
    for shape in dict.fromkeys(options.shapes):
        if measure(shape, directory / shape, options) > limit_mb:
            yield f"{shape} exceeds the {limit_mb:,.0f} MB of the sizing rule"
