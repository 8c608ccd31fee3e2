"""Cost of adding to a very large collection, and client latency while one is deleted.

Three nodes run on loopback. Members are added to hashes, sets, sorted sets and lists, alternating between a key with 10
members and one with 1,000,000. Then the large keys are deleted or overwritten while clients at each node read and write
other keys; their latency is compared with that in the seconds before.

Target: adding to the large key costs at most 3 times as much.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.expiry import longest_latency_s, readers_and_writers
from tests.harness.nodes import Node, Nodes
from tests.harness.runner import Parser

FEW: Final = 10
RATIO_MAX: Final = 3.0
BATCH_SIZE: Final = 1_000
ROUNDS: Final = 15
WATCHED_S: Final = 5.0
"""Seconds for which client latency is measured before and after each deletion."""

Words = tuple[str, ...]


KINDS: Final[dict[str, Callable[[int], Words]]] = {
    "HSET": lambda number: (f"field:{number:07d}", "value"),
    "SADD": lambda number: (f"member:{number:07d}",),
    "ZADD": lambda number: (str(number * 7919 % 1_000_003), f"member:{number:07d}"),
    "LPUSH": lambda number: (f"element:{number:07d}",),
}
"""The arguments that add a member, for each command. The scores are scattered over the whole set."""
UNDONE_BY: Final = {"HSET": "HDEL", "SADD": "SREM", "ZADD": "ZREM"}
"""The command that removes members by name, for each command that adds them. Lists use LPOP instead."""


def fill(node: Node, name: str, count: int) -> None:
    """Add `count` members to the key `NAME:COUNT` with the command `name`, many at a time."""
    with node.endpoint.connect() as client:
        for start in range(0, count, BATCH_SIZE):
            members = map(KINDS[name], range(start, min(start + BATCH_SIZE, count)))
            client.execute_command(name, f"{name}:{count}", *(word for words in members for word in words))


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
                fill(node, name, count)
            took: dict[int, list[float]] = {FEW: [], members: []}
            for turn in range(ROUNDS):
                for count, found in took.items():
                    # The new members are removed again, so that both keys keep their size.
                    key, new = f"{name}:{count}", range(count + turn * BATCH_SIZE, count + (turn + 1) * BATCH_SIZE)
                    found.append(time_pipeline(node, ((name, key, *words(number)) for number in new)))
                    if name == "LPUSH":
                        client.execute_command("LPOP", key, BATCH_SIZE)
                    else:
                        client.execute_command(UNDONE_BY[name], key, *(words(number)[name == "ZADD"] for number in new))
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
    with nodes.leader().endpoint.connect() as client, readers_and_writers(nodes) as load:

        def watched(*words: str) -> float:
            """Execute the command, and return the maximum latency of the other clients in the following seconds."""

            def work() -> None:
                client.execute_command(*words)
                time.sleep(WATCHED_S)

            return longest_latency_s(" ".join(words), nodes, load, work)

        longest = [(watched("GET", "nothing"), watched(*words)) for words in removals]
    if load.exceptions:
        raise load.exceptions[0]
    return max(max(after for _, after in longest) - max(before for before, _ in longest), 0.0)


def add_options(parser: Parser) -> None:
    parser.number("--members", 1_000_000, "size of the large keys", least=FEW + 1)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        ratio = compare(nodes.leader(), options.members)
        longer_s = delete(nodes, options.members)
    print(f"Adding to a large key costs up to {ratio:.2f} times as much; deletion added {longer_s * 1000:.1f} ms.")
    if ratio > RATIO_MAX:
        yield f"the target is {RATIO_MAX:g} times"
