"""Write interruption during leadership transfers.

Three nodes run on loopback, each with a client that writes continuously and moves to the next node if its own exits.
The longest gap between each client's replies is measured without a transfer, during `typed-raft transfer`, and when the
leader gets SIGTERM and transfers leadership by itself.

Targets: every gap during a transfer is shorter than the election timeout, and no write is rejected.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import median
from typing import Final

from protocol.net.hello import ELECTION_TIMEOUT_MS
from tests.harness.checked_clients import outcome_of
from tests.harness.load import Load, connect_to_next, in_turn, longest_gap_s
from tests.harness.nodes import Node, Nodes
from tests.harness.runner import Parser

AROUND_S: Final = 0.5
"""Seconds for which the clients write before and after each transfer."""


def transfer(nodes: Nodes, leader: Node) -> None:
    """Transfer the leadership to the next node."""
    nodes.transfer(nodes.all[nodes.all.index(leader) - 1])


EVENTS: Final[dict[str, Callable[[Nodes, Node], object]]] = {
    "No transfer": lambda *_: None,
    "`typed-raft transfer`": transfer,
    "SIGTERM": lambda _, leader: leader.stop(),
}


def writers(nodes: Sequence[Node]) -> Load:
    """Return one client per node that writes continuously, and moves to the next node after an error."""
    load = Load(pause_s=0.002)
    for number in range(len(nodes)):
        remaining = islice(cycle(nodes), number, None)
        load.add(partial(connect_to_next, remaining), in_turn(("SET", f"writer {number}", "x")))
    return load


def add_options(parser: Parser) -> None:
    parser.number("--times", 10, "transfers of each kind")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        for name, event in EVENTS.items():
            gaps_ms: dict[str, list[float]] = {"the leader": [], "a follower": []}
            for _ in range(options.times):
                leader = nodes.leader()
                with writers(nodes.all) as load:
                    time.sleep(AROUND_S)
                    began = time.monotonic() - AROUND_S / 2
                    event(nodes, leader)
                    time.sleep(AROUND_S)
                    ended = time.monotonic()
                for node, samples in zip(nodes.all, load.samples, strict=True):
                    gap_ms = 1000 * longest_gap_s(samples, began, ended)
                    gaps_ms["the leader" if node is leader else "a follower"].append(gap_ms)
                yield from {f"{name}: {error}" for error in load.exceptions if outcome_of(error) != "lost"}
                if not leader.is_running:
                    leader.restart()
            for role, found in gaps_ms.items():
                print(f"{name}, clients of {role}: median {median(found):.0f} ms, longest {max(found):.0f} ms")
                if name != "No transfer" and max(found) >= ELECTION_TIMEOUT_MS:
                    yield f"the target is below the election timeout of {ELECTION_TIMEOUT_MS} ms"
