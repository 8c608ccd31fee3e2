"""The fault test shared by `cluster_kills` and `cluster_machines`: random faults under load, then consistency
checks.
"""

import argparse
import time
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Final

from benchmarks.support.checked_clients import CheckedClients
from benchmarks.support.fault_injector import NETWORK_FAULTS, NODE_FAULTS, FaultInjector
from benchmarks.support.links import Links
from benchmarks.support.nodes import Nodes

GAP_S: Final = 1.5
"""Maximum gap between replies, in seconds, for clients of a running node that reaches a majority."""

OUTPUT_MAX: Final = 4000
"""Maximum number of characters of a crashed node's output in the report."""


def add_arguments(parser: argparse.ArgumentParser, rounds: int) -> None:
    """Add the fault test's options to a parser; `rounds` is the default of `--rounds`."""
    parser.add_argument(
        "--rounds", type=int, default=rounds, metavar="N", help=f"maximum number of faults (default: {rounds})"
    )
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="random seed for the faults (default: 1)")
    parser.add_argument(
        "--minutes", type=float, default=10, metavar="M", help="time limit for new faults (default: 10)"
    )
    parser.add_argument(
        "--only", default="", metavar="WORDS", help="inject only faults whose name contains WORDS, such as 'kill'"
    )
    parser.add_argument("--clients", type=int, default=4, metavar="N", help="clients per node (default: 4)")
    parser.add_argument("--retries", action="store_true", help="let clients retry, as redis-py does by default")


class FaultTest:
    """A test that injects random faults into a cluster under load, and then checks consistency and availability."""

    def __init__(self, options: argparse.Namespace, nodes: Nodes, links: Links) -> None:
        self._options: Final = options
        self._nodes: Final = nodes
        self._links: Final = links
        self._kinds: Final[Counter[str]] = Counter()
        self.clients: Final = CheckedClients(
            nodes.all, each=options.clients, seed=options.seed, retries=options.retries
        )

    def run(self) -> bool:
        """Run the test, print the report, and return true if there was no violation."""
        random = Random(f"{self._options.seed}/kills")
        until = time.monotonic() + self._options.minutes * 60
        chosen = [kind for kind in NODE_FAULTS + NETWORK_FAULTS if self._options.only in kind]
        with self.clients:
            rounds = FaultInjector(self._nodes, self._links, self.clients, random)
            while self._kinds.total() < self._options.rounds and time.monotonic() < until and not self._nodes.failed:
                kind = random.choice(chosen)
                self._kinds[kind] += 1
                self.clients.gaps.during = kind
                rounds.run(kind)
        broken = tuple(self._violations())
        print(self._report())
        print("\n".join(broken) or "No acknowledged write was lost or executed twice, and the history is linearizable.")
        return not broken

    def _violations(self) -> Iterator[str]:
        """Yield a message for each crashed node, excessive reply gap and consistency violation."""
        for node in self._nodes.failed:
            yield f"Node {node.name} crashed. Its output:\n{node.output[-OUTPUT_MAX:]}"
            node.start()
            node.wait_until_serving()
        for kind, waited_s in self.clients.gaps.longest_s.items():
            if waited_s > GAP_S:
                yield f"Clients of a running node that reached a majority waited {waited_s:.2f} s, during: {kind}"
        yield from self.clients.violations()

    def _report(self) -> str:
        kinds, outcomes = self._kinds, self.clients.outcomes
        listed = ", ".join(f"{kind} {count}" for kind, count in sorted(kinds.items()))
        repeated = f", {self.clients.repeated:,} resent" if self._options.retries else ""
        errors = "".join(f"\n  {count:,} times: {words}" for words, count in self.clients.errors.most_common())
        return (
            f"{kinds.total()} rounds ({listed}).\n"
            f"{outcomes['done']:,} requests succeeded, {outcomes['not done']:,} were not executed, "
            f"{outcomes['unknown'] + outcomes['lost']:,} have an unknown outcome{repeated}.{errors}\n"
            f"Longest reply gap at a running node that reached a majority: "
            f"{max(self.clients.gaps.longest_s.values()):.2f} s."
        )
