"""The fault test shared by `cluster_kills` and `cluster_machines`: random faults under load, then consistency
checks.
"""

import argparse
import statistics
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from random import Random
from typing import Final

from benchmarks.support.checked_clients import CheckedClients, Outcome
from benchmarks.support.fault_injector import NETWORK_FAULTS, NODE_FAULTS, FaultInjector
from benchmarks.support.links import Links
from benchmarks.support.nodes import Nodes

GAP_S: Final = 1.5
"""Maximum gap between replies, in seconds, for clients of a running node that reaches a majority."""

SLOWEST: Final = 5
"""The number of rounds with the longest gaps that the report names."""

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
    parser.add_argument("--clients", type=int, default=4, metavar="N", help="pinned clients per node (default: 4)")
    parser.add_argument(
        "--failover-clients", type=int, default=2, metavar="N", help="failover clients per node (default: 2)"
    )
    parser.add_argument("--retries", action="store_true", help="let pinned clients retry, as redis-py does by default")


def wait_table(kinds: Mapping[str, str], pinned_s: Mapping[str, float], failover_s: Mapping[str, float]) -> str:
    """Return a table of the median and maximum wait per kind of fault. All arguments are keyed by round."""
    lines = [f"{'Longest wait of a round, median / maximum':<42}{'Rounds':>6}{'Pinned':>17}{'Failover':>17}"]
    for kind, count in sorted(Counter(kinds.values()).items()):
        names = [name for name in kinds if kinds[name] == kind]
        cells = (_spread([waits[name] for name in names if name in waits]) for waits in (pinned_s, failover_s))
        lines.append(f"{kind:<42}{count:>6}" + "".join(f"{cell:>17}" for cell in cells))
    return "\n".join(lines)


def _spread(waits_s: Sequence[float]) -> str:
    return f"{statistics.median(waits_s):.2f} / {max(waits_s):.2f} s" if waits_s else "-"


def _summary(outcomes: Counter[Outcome]) -> str:
    return (
        f"{outcomes['done']:,} requests succeeded, {outcomes['not done']:,} were not executed, "
        f"{outcomes['unknown'] + outcomes['lost']:,} have an unknown outcome"
    )


class FaultTest:
    """A test that injects random faults into a cluster under load, and then checks consistency and availability."""

    def __init__(self, options: argparse.Namespace, nodes: Nodes, links: Links) -> None:
        self._options: Final = options
        self._nodes: Final = nodes
        self._links: Final = links
        self._kinds: Final[dict[str, str]] = {}
        """The kind of fault of each round, keyed by the round's name."""
        self.clients: Final = CheckedClients(
            nodes.all,
            each=options.clients,
            failover=options.failover_clients,
            seed=options.seed,
            retries=options.retries,
        )

    def run(self) -> bool:
        """Run the test, print the report, and return true if there was no violation."""
        random = Random(f"{self._options.seed}/kills")
        until = time.monotonic() + self._options.minutes * 60
        chosen = [kind for kind in NODE_FAULTS + NETWORK_FAULTS if self._options.only in kind]
        with self.clients:
            rounds = FaultInjector(self._nodes, self._links, self.clients, random)
            self.clients.reset_failover_clients()
            while len(self._kinds) < self._options.rounds and time.monotonic() < until and not self._nodes.failed:
                kind = random.choice(chosen)
                name = f"round {len(self._kinds) + 1} at {datetime.now(UTC):%H:%M:%S} UTC, {kind}"
                self._kinds[name] = kind
                self.clients.gaps.during = self.clients.failover_gaps.during = name
                rounds.run(kind)
                self.clients.reset_failover_clients()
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
        for name, waited_s in self.clients.gaps.longest_s.items():
            if waited_s > GAP_S:
                yield f"Clients of a running node that reached a majority waited {waited_s:.2f} s, during: {name}"
        yield from self.clients.violations()

    def _report(self) -> str:
        clients, gaps_s = self.clients, self.clients.gaps.longest_s
        repeated = f", {clients.repeated:,} resent" if self._options.retries else ""
        slowest = sorted(gaps_s.keys() & self._kinds, key=gaps_s.__getitem__, reverse=True)[:SLOWEST]
        lines = (
            f"{len(self._kinds)} rounds. {_summary(clients.outcomes)}{repeated}.",
            *(f"  {count:,} times: {words}" for words, count in clients.errors.most_common()),
            f"Of these, by failover clients: {_summary(clients.failover_outcomes)}.",
            wait_table(self._kinds, gaps_s, clients.failover_gaps.longest_s),
            "Pinned: the time without a reply at a running node that reached a majority.",
            "Failover: one client's time without a reply, even while its node was paused or no node had a majority.",
            f"Longest reply gap at a running node that reached a majority: {max(gaps_s.values()):.2f} s.",
            *(f"  {gaps_s[name]:.2f} s: {name}" for name in slowest),
        )
        return "\n".join(lines)
