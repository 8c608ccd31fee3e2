"""Cost of adding to a very large collection, and client latency while one is deleted.

Three nodes run on loopback. Members are added to hashes, sets, sorted sets and lists, alternating between a key with 10
members and one with 1,000,000. Then the large keys are deleted or overwritten while clients at each node read and write
other keys; their latency is compared with that in the seconds before.

Targets: adding to the large key costs at most 3 times as much, and a deletion delays no request by more than 50 ms. The
exit code is 0 if both are met, otherwise 1.
"""

import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.expiry import LatencyClients, cpu_wait_s, format_latencies
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes

MEMBERS: Final = 1_000_000
FEW: Final = 10
RATIO_MAX: Final = 3.0
WAIT_S: Final = 0.05
"""Maximum additional latency that deleting a key with `MEMBERS` members may cause, in seconds."""

BATCH_SIZE: Final = 1_000
ROUNDS: Final = 15
WATCHED_S: Final = 5.0
"""Seconds for which client latency is measured before and after each deletion."""

Words = tuple[str, ...]


def field(key: str, numbers: Iterable[int]) -> Iterator[Words]:
    """Generate one HSET command per number."""
    return (("HSET", key, f"field:{number:07d}", "value") for number in numbers)


def member(key: str, numbers: Iterable[int]) -> Iterator[Words]:
    """Generate one SADD command per number."""
    return (("SADD", key, f"member:{number:07d}") for number in numbers)


def scored(key: str, numbers: Iterable[int]) -> Iterator[Words]:
    """Generate one ZADD command per number, with scores scattered over the whole set."""
    return (("ZADD", key, str(number * 7919 % 1_000_003), f"member:{number:07d}") for number in numbers)


def element(key: str, numbers: Iterable[int]) -> Iterator[Words]:
    """Generate one LPUSH command per number."""
    return (("LPUSH", key, f"element:{number:07d}") for number in numbers)


KINDS: Final[dict[str, Callable[[str, Iterable[int]], Iterator[Words]]]] = {
    "HSET": field,
    "SADD": member,
    "ZADD": scored,
    "LPUSH": element,
}
UNDONE_BY: Final = {"HSET": "HDEL", "SADD": "SREM", "ZADD": "ZREM"}
"""The command that removes members by name, for each command that adds them. Lists use LPOP instead."""


def fill(node: Node, key: str, count: int, words: Callable[[str, Iterable[int]], Iterator[Words]]) -> None:
    """Add `count` members to a key, many per command."""
    with node.endpoint.connect() as client:
        for start in range(0, count, BATCH_SIZE):
            single = list(words(key, range(start, min(start + BATCH_SIZE, count))))
            client.execute_command(*single[0][:2], *(word for each in single for word in each[2:]))


def time_pipeline(node: Node, commands: Iterable[Words]) -> float:
    """Send the commands in one pipeline, and return the mean time per command in microseconds."""
    with node.endpoint.connect() as client, client.pipeline(transaction=False) as pipeline:
        for words in commands:
            pipeline.execute_command(*words)
        size, began = len(pipeline), time.monotonic()
        pipeline.execute()
        return (time.monotonic() - began) / size * 1e6


def compare(node: Node, members: int) -> float:
    """Measure additions to a small and a large key of each type, and return the highest ratio of large to small."""
    ratios = []
    with node.endpoint.connect() as client:
        for name, words in KINDS.items():
            for count in (FEW, members):
                fill(node, f"{name}:{count}", count, words)
            took: dict[int, list[float]] = {FEW: [], members: []}
            for turn in range(ROUNDS):
                for count, found in took.items():
                    # The new members are removed again, so that both keys keep their size.
                    key, new = f"{name}:{count}", range(count + turn * BATCH_SIZE, count + (turn + 1) * BATCH_SIZE)
                    found.append(time_pipeline(node, words(key, new)))
                    if name == "LPUSH":
                        client.execute_command("LPOP", key, BATCH_SIZE)
                    else:
                        at = 3 if name == "ZADD" else 2
                        client.execute_command(UNDONE_BY[name], key, *(each[at] for each in words(key, new)))
            few, many = (median(found) for found in took.values())
            ratios.append(many / few)
            print(
                f"{name} on a key with {FEW}: {few:.0f} µs, with {members:,}: {many:.0f} µs; ratio {ratios[-1]:.2f}",
                flush=True,
            )
    return max(ratios)


def delete(nodes: Nodes, members: int) -> float:
    """Remove the large keys one by one, and return the resulting increase of the maximum latency in seconds.

    The maximum after the removals is compared with the maximum in equally many periods before them, because on a shared
    machine some replies are late anyway.
    """
    removals: tuple[Words, ...] = (
        ("DEL", f"HSET:{members}"),
        ("SET", f"SADD:{members}", "text"),
        ("DEL", f"ZADD:{members}"),
        ("SET", f"LPUSH:{members}", "text"),
    )
    with nodes.leader().endpoint.connect() as client, LatencyClients(nodes) as clients:

        def watched(name: str, *words: str) -> float:
            """Execute the command, and return the maximum latency of the other clients in the following seconds."""
            began, cpu_waited_s = time.monotonic(), cpu_wait_s(nodes)
            client.execute_command(*words)
            took_ms = (time.monotonic() - began) * 1000
            time.sleep(WATCHED_S)
            waits = clients.between(began, time.monotonic())
            print(f"{' '.join(words)} took {took_ms:.1f} ms")
            print(format_latencies(f"  {name}", waits, cpu_wait_s(nodes) - cpu_waited_s), flush=True)
            return waits[-1]

        longest = [(watched("before", "GET", "nothing"), watched("after", *words)) for words in removals]
    return max(max(after for _, after in longest) - max(before for before, _ in longest), 0.0)


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("members", __doc__)
    parser.add_argument(
        "--members", type=int, default=MEMBERS, metavar="N", help=f"size of the large keys (default: {MEMBERS:,})"
    )
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory)) as nodes:
        ratio = compare(nodes.leader(), options.members)
        longer_s = delete(nodes, options.members)
    print(f"Adding to a large key costs up to {ratio:.2f} times as much; deletion added {longer_s * 1000:.1f} ms.")
    return 0 if ratio <= RATIO_MAX and longer_s <= WAIT_S else 1


if __name__ == "__main__":
    sys.exit(main())
