"""Write interruption during leadership transfers.

Three nodes run on loopback, each with a client that writes continuously and moves to the next node if its own exits.
The longest gap between each client's replies is measured without a transfer, during `typed-raft transfer`, and when the
leader gets SIGTERM and transfers leadership by itself.

The exit code is 0 if every gap during a transfer is below 100 ms and no write is rejected, otherwise 1.
"""

import signal
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from pathlib import Path
from threading import Event
from typing import Final, TypeAlias

import redis

from server.net.address import HostPort
from tests.harness.background import Background
from tests.harness.checked_clients import outcome_of
from tests.harness.command_line import benchmark_parser
from tests.harness.growing_cluster import GrowingCluster
from tests.harness.nodes import Node
from typed_raft.admin.membership import members_of, request_change
from typed_raft.admin.node_client import Access

TIMES: Final = 10
GAP_MAX_MS: Final = 100.0
PAUSE_S: Final = 0.001
"""Pause between two writes of a client, in seconds."""

AROUND_S: Final = 0.5
"""Seconds for which the clients write before and after each transfer."""

Gaps: TypeAlias = defaultdict[str, list[float]]
"""Reply gaps in milliseconds, keyed by the role of the client's node before the transfer."""


class Writers(Background):
    """One client per node that writes continuously, and moves to the next node when its connection is lost."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        super().__init__(partial(self._write, number) for number in range(len(nodes)))
        self._nodes: Final = nodes
        self._answered_at: Final[list[list[float]]] = [[] for _ in nodes]
        self.refusals: Final[list[str]] = []

    def _write(self, number: int, is_over: Event) -> None:
        current = number
        while not is_over.is_set():
            try:
                with self._nodes[current].endpoint.connect() as client:
                    while not is_over.wait(PAUSE_S):
                        client.set(f"writer {number}", "x")
                        self._answered_at[number].append(time.monotonic())
            except redis.RedisError as error:
                if outcome_of(error) != "lost":
                    self.refusals.append(str(error))
                current = (current + 1) % len(self._nodes)

    def longest_ms(self) -> tuple[float, ...]:
        """Return each client's longest gap between two replies."""
        return tuple(1000 * max(later - earlier for earlier, later in pairwise(at)) for at in self._answered_at)


class Transfers:
    """Driver that triggers leadership transfers under write load, and collects reply gaps and rejected writes."""

    def __init__(self, nodes: GrowingCluster) -> None:
        self._nodes: Final = nodes
        self.refusals: Final[list[str]] = []

    def _leader(self) -> Node:
        found = members_of(HostPort.parse(self._nodes.all[0].name), Access())
        address = next(each["address"] for each in found["members"] if each["node"] == found["leader"])
        return next(node for node in self._nodes.all if node.name == address)

    def rest(self) -> Gaps:
        """Measure the reply gaps without a transfer, as a baseline."""
        return self._watched(lambda _: None)

    def transfer(self) -> Gaps:
        """Measure the reply gaps while leadership is transferred to the next node."""
        names = {node: self._nodes.name(node) for node in self._nodes.all}

        def to_the_next(leader: Node) -> None:
            following = self._nodes.all[(self._nodes.all.index(leader) + 1) % len(self._nodes.all)]
            refusal = request_change("transfer", names[following], HostPort.parse(leader.name), Access())
            if refusal is not None:
                raise RuntimeError(refusal)

        return self._watched(to_the_next)

    def end(self) -> Gaps:
        """Measure the reply gaps while the leader shuts down on SIGTERM, and restart it afterwards."""
        ended: list[Node] = []

        def end(leader: Node) -> None:
            ended.append(leader)
            leader.signal(signal.SIGTERM)
            leader.wait()

        gaps = self._watched(end)
        for node in ended:
            node.start()
            node.wait_until_serving()
        return gaps

    def _watched(self, happens: Callable[[Node], None]) -> Gaps:
        leader = self._leader()
        with Writers(self._nodes.all) as writers:
            time.sleep(AROUND_S)
            happens(leader)
            time.sleep(AROUND_S)
        self.refusals.extend(writers.refusals)
        gaps: Gaps = defaultdict(list)
        for node, gap_ms in zip(self._nodes.all, writers.longest_ms(), strict=True):
            gaps["the leader" if node is leader else "a follower"].append(gap_ms)
        return gaps


def print_gaps(name: str, measured: Sequence[Gaps]) -> float:
    """Print the median and the maximum gap per role of the client's node, and return the overall maximum."""
    longest_ms = 0.0
    for whose in measured[0]:
        each = [gap_ms for gaps in measured for gap_ms in gaps[whose]]
        longest_ms = max(longest_ms, *each)
        print(f"{name}, clients of {whose}: median {statistics.median(each):.0f} ms, longest {max(each):.0f} ms")
    sys.stdout.flush()
    return longest_ms


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("transfers", __doc__)
    parser.add_argument(
        "--times", type=int, default=TIMES, metavar="N", help=f"transfers of each kind (default: {TIMES})"
    )
    times = max(1, parser.parse_args().times)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, GrowingCluster(Path(directory)) as nodes:
        nodes.joined()
        nodes.joined()
        handovers = Transfers(nodes)
        print_gaps("No transfer", [handovers.rest() for _ in range(times)])
        nodes.elections.end()
        transfer_ms = print_gaps("`typed-raft transfer`", [handovers.transfer() for _ in range(times)])
        end_ms = print_gaps("SIGTERM", [handovers.end() for _ in range(times)])
    print("\n".join(sorted(set(handovers.refusals))) or "No write was rejected.")
    return 0 if max(transfer_ms, end_ms) < GAP_MAX_MS and not handovers.refusals else 1


if __name__ == "__main__":
    sys.exit(main())
