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
    parser.add_argument("--rounds", type=int, default=rounds, metavar="N", help=f"so many at most (default: {rounds})")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="of what happens, and when (default: 1)")
    parser.add_argument("--minutes", type=float, default=10, metavar="M", help="no round begins later (default: 10)")
    parser.add_argument("--only", default="", metavar="WORDS", help="only rounds whose names have these words in them")
    parser.add_argument("--clients", type=int, default=4, metavar="N", help="so many at each node (default: 4)")
    parser.add_argument("--retries", action="store_true", help="clients repeat requests, as redis-py does by default")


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
        print("\n".join(broken) or "Nothing acknowledged was lost, nothing was done twice, all is linearizable.")
        return not broken

    def _violations(self) -> Iterator[str]:
        """Yield a message for each crashed node, excessive reply gap and consistency violation."""
        for node in self._nodes.failed:
            yield f"Node {node.name} has ended by itself, and has said:\n{node.output[-OUTPUT_MAX:]}"
            node.start()
            node.wait_until_serving()
        for kind, waited_s in self.clients.gaps.longest_s.items():
            if waited_s > GAP_S:
                yield f"Clients of a node that ran, in touch with a majority, waited {waited_s:.2f} s: {kind}"
        yield from self.clients.violations()

    def _report(self) -> str:
        kinds, outcomes = self._kinds, self.clients.outcomes
        listed = ", ".join(f"{kind} {count}" for kind, count in sorted(kinds.items()))
        repeated = f", {self.clients.repeated:,} sent once more" if self._options.retries else ""
        told = "".join(f"\n  {count:,} times: {words}" for words, count in self.clients.errors.most_common())
        return (
            f"{kinds.total()} rounds ({listed}).\n"
            f"{outcomes['done']:,} requests answered, {outcomes['not done']:,} refused, of "
            f"{outcomes['unknown'] + outcomes['lost']:,} nobody knows{repeated}.{told}\n"
            f"Clients of a node that ran, in touch with a majority, waited "
            f"{max(self.clients.gaps.longest_s.values()):.2f} s at most."
        )
