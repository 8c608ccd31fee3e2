"""The fault test shared by `cluster_kills` and `cluster_machines`: random faults under load, then consistency
checks.
"""

import gc
import statistics
import sys
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from random import Random
from typing import Final

from server.lifecycle import TRAIL_FLUSH_S
from tests.harness.checked_clients import PAUSE_S, CheckedClients, Outcome, Route
from tests.harness.evidence import EVIDENCE, LONG_WAIT_S
from tests.harness.faults import Faults
from tests.harness.links import Link, Links, LinkState
from tests.harness.nodes import Nodes
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser
from typed_raft.client.failover import FAILOVER_TIMEOUT_S
from util.tables import aligned

FAULTS: Final = (
    *("kill the leader", "kill the leader", "kill a follower", "kill all"),
    *("stop the leader", "freeze the leader", "freeze the leader", "freeze a follower"),
    *("power-off the leader", "power-off a follower"),
    *("cut the leader off", "cut the leader off", "cut a follower off", "cut the leader from a follower"),
    *(
        "cut the links from the leader",
        "cut the links to the leader",
        "cut random links",
        "cut random links repeatedly",
    ),
)
"""The kinds of round. Except for `cut`, the first word is a fault of `Faults`."""

FAULT_S: Final = (0.0, 3.0)
"""Minimum and maximum duration of a fault, in seconds."""

FLAP_S: Final = (0.0, 0.4)
"""Minimum and maximum duration of each cut when links are cut repeatedly, in seconds."""

QUIET_S: Final = (0.0, 1.0)
"""Minimum and maximum pause between faults in seconds; short, so that some faults hit during recovery."""

GAP_S: Final = 1.5
"""Default of the maximum gap between replies, in seconds, for clients of a running node that reaches a majority."""

SLOW_FAILOVER_S: Final = 2.5
"""Seconds of waiting through `connect` or the proxy from which a round's evidence is kept.

A wait is a violation from the default time limit of `connect`.
"""

_WITHOUT_MAJORITY: Final = ("kill all", "cut random links", "cut random links repeatedly")
"""The faults during which there may be no majority, so that their duration is deducted for these limits."""

SLOWEST: Final = 5
"""The number of rounds with the longest gaps that the report names."""


def add_arguments(parser: Parser, rounds: int) -> None:
    """Add the fault test's options to a parser; `rounds` is the default of `--rounds`."""
    parser.number("--rounds", rounds, "maximum number of faults")
    parser.number("--seed", 1, "random seed for the faults", least=0)
    parser.number("--minutes", 10.0, "time limit for new faults", least=0)
    parser.add_argument("--only", default="", metavar="WORDS", help="only faults whose name has WORDS, such as 'kill'")
    parser.number("--clients", 4, "pinned clients per node")
    parser.number("--failover-clients", 2, "clients of `connect` per node", least=0)
    parser.number("--proxy-clients", 4, "clients of the proxy", least=0)
    parser.number("--pause", 1000 * PAUSE_S, "maximum milliseconds between a client's requests", least=0)
    parser.number("--gap", GAP_S, "maximum seconds without a reply at a node that reaches a majority", least=0)
    parser.add_argument("--retries", action="store_true", help="let pinned clients retry, as redis-py does by default")


def wait_table(kinds: Mapping[str, str], waits_s: Mapping[Route, Mapping[str, float]]) -> str:
    """Return a table of the median and maximum wait per kind of fault and route. Kinds and waits are keyed by round."""
    rows = [("Longest wait of a round, median / maximum", "Rounds", *map(str.capitalize, waits_s))]
    for kind, count in sorted(Counter(kinds.values()).items()):
        names = [name for name in kinds if kinds[name] == kind]
        cells = (_spread([waits[name] for name in names if name in waits]) for waits in waits_s.values())
        rows.append((kind, str(count), *cells))
    return "\n".join(aligned(rows))


def _spread(waits_s: Sequence[float]) -> str:
    return f"{statistics.median(waits_s):.2f} / {max(waits_s):.2f} s" if waits_s else "-"


def _summary(outcomes: Counter[Outcome]) -> str:
    return (
        f"{outcomes['done']:,} requests succeeded, {outcomes['not done']:,} were not executed, "
        f"{outcomes['unknown'] + outcomes['lost']:,} have an unknown outcome"
    )


class FaultTest:
    """A test that injects random faults into a cluster under load, and then checks consistency and availability."""

    def __init__(self, options: Namespace, nodes: Nodes, links: Links, proxy: Proxy) -> None:
        self._options: Final = options
        self._nodes: Final = nodes
        self._links: Final = links
        self._proxy: Final = proxy
        self._kinds: Final[dict[str, str]] = {}
        """The kind of fault of each round, keyed by the round's name."""
        self._violations: Final[list[str]] = []
        self.clients: Final = CheckedClients(
            nodes.all,
            each=options.clients,
            failover=options.failover_clients,
            proxied=options.proxy_clients,
            proxy=proxy.endpoint,
            seed=options.seed,
            retries=options.retries,
        )
        self._faults: Final = Faults(nodes, links, self.clients.gaps)
        self._random: Final = Random(f"{options.seed}/kills")

    def run(self) -> list[str]:
        """Run the test, print the report, and return the violations."""
        try:
            self._run_rounds()
        finally:
            gc.unfreeze()
        found = [*self.clients.failures, *self._final_violations()]
        print(self._report())
        return [*self._violations, *found]

    def _run_rounds(self) -> None:
        deadline = time.monotonic() + self._options.minutes * 60
        if not (chosen := [kind for kind in FAULTS if self._options.only in kind]):
            sys.exit(f"--only matches none of these faults: {', '.join(dict.fromkeys(FAULTS))}.")
        self.clients.pause_s = self._options.pause / 1000
        with self.clients:
            self.clients.reset_failover_clients()
            while len(self._kinds) < self._options.rounds and time.monotonic() < deadline and not self._nodes.failed:
                self._run_round(self._random.choice(chosen))
                # A garbage collection of the whole history would pause all clients, and look like an outage.
                gc.collect()
                gc.freeze()
            self.clients.gaps.suspend(self._nodes.all)  # the time until the final reads is not an outage

    def _inject(self, kind: str) -> None:
        """Inject one fault of this kind, and wait until the affected nodes serve again."""
        random, nodes, leader = self._random, self._nodes.all, self._nodes.leader()
        follower = random.choice([node for node in nodes if node is not leader])
        EVIDENCE.note(f"the leader is {leader.directory.name} ({leader.name})")
        fault, duration_s = kind.split(maxsplit=1)[0], random.uniform(*FAULT_S)
        if fault == "cut":
            deadline = time.monotonic() + duration_s
            while True:
                state: LinkState = random.choice(("closed", "stalled"))
                with self._faults.cut(self._links_to_cut(kind, nodes.index(leader), nodes.index(follower)), state):
                    time.sleep(random.uniform(*FLAP_S) if kind.endswith("repeatedly") else duration_s)
                if time.monotonic() >= deadline:
                    break
        else:
            victims = {"leader": [leader], "follower": [follower], "all": nodes}[kind.rsplit(maxsplit=1)[-1]]
            self._faults.inject(fault, *victims, seconds=duration_s)
        time.sleep(random.uniform(*QUIET_S))

    def _links_to_cut(self, kind: str, leader: int, follower: int) -> list[Link]:
        tests: dict[str, Callable[[Link], bool]] = {
            "cut the leader off": lambda link: leader in link,
            "cut a follower off": lambda link: follower in link,
            "cut the leader from a follower": lambda link: set(link) == {leader, follower},
            "cut the links from the leader": lambda link: link[0] == leader,
            "cut the links to the leader": lambda link: link[1] == leader,
        }
        return list(filter(tests.get(kind, lambda _: self._random.random() < 1 / 3), self._links.all))

    def _run_round(self, kind: str) -> None:
        """Inject one fault, and keep the evidence if the round was slow or had a violation."""
        clients, number = self.clients, len(self._kinds) + 1
        name = f"round {number} at {datetime.now(UTC):%H:%M:%S} UTC, {kind}"
        self._kinds[name] = kind
        EVIDENCE.note(name)
        for gaps in clients.gaps_by_route.values():
            gaps.during = name
        stalls = self._nodes.measure_stalls()
        try:
            began = time.monotonic()
            self._inject(kind)
            outage_s = time.monotonic() - began if kind in _WITHOUT_MAJORITY else 0.0
            clients.reset_failover_clients()
        finally:
            stall = f"longest stall of a node: {stalls.stop():.2f} s, summed over its threads"
            EVIDENCE.note(f"end of round {number}: {stall}")
        found = [f"{clients.failures.pop(0)}, during: {name}" for _ in range(len(clients.failures))]
        requests = sorted((clients.slow.popleft() for _ in range(len(clients.slow))), reverse=True)
        slow = [
            f"{text}, during: {name}" for took_s, route, text in requests if route == "pinned" and took_s > LONG_WAIT_S
        ]
        waits_s = {route: gaps.longest_s.get(name, 0.0) for route, gaps in clients.gaps_by_route.items()}
        if (waited_s := waits_s.pop("pinned")) > self._options.gap:
            found.append(f"Clients of a running node with a majority waited {waited_s:.2f} s ({stall}), during: {name}")
        for route, waited_s in waits_s.items():
            if waited_s > outage_s + SLOW_FAILOVER_S:
                messages = found if waited_s > outage_s + FAILOVER_TIMEOUT_S else slow
                messages.append(f"A {route} client waited {waited_s:.2f} s ({stall}), during: {name}")
        self._violations.extend(found)
        if found or slow:
            self._keep(f"round-{number}", found + slow, [each.text for each in requests])

    def _keep(self, name: str, reasons: Sequence[str], slowest: Sequence[str]) -> None:
        time.sleep(2 * TRAIL_FLUSH_S)
        folder = EVIDENCE.save(self._nodes.directory, name, (*reasons, *slowest))
        request = (f"The slowest request: {text}" for text in slowest[:1])
        print(reasons[0].splitlines()[0], *request, f"Times, logs and trails are in {folder}", sep="\n  ", flush=True)

    def _final_violations(self) -> Iterator[str]:
        """Yield a message for each crashed node and each consistency violation."""
        for node in self._nodes.failed:
            yield f"Node {node.name} crashed."
            node.restart()
        yield from self.clients.violations()

    def _report(self) -> str:
        clients, gaps_s = self.clients, self.clients.gaps.longest_s
        repeated = f", {clients.repeated:,} resent" if self._options.retries else ""
        slowest = sorted(gaps_s.keys() & self._kinds, key=gaps_s.__getitem__, reverse=True)[:SLOWEST]
        lines = (
            f"{len(self._kinds)} rounds. {_summary(clients.outcomes)}{repeated}.",
            *(f"  {count:,} times: {words}" for words, count in clients.errors.most_common()),
            *(f"{route.capitalize()}: {_summary(each)}." for route, each in clients.outcomes_by_route.items()),
            f"The proxy moved to another node {self._proxy.output.count('Clients use the node at') - 1} times.",
            wait_table(self._kinds, {route: gaps.longest_s for route, gaps in clients.gaps_by_route.items()}),
            "Pinned: the time without a reply at a running node that reached a majority.",
            "Connect, proxy: one client's time without a reply, even while no node had a majority.",
            f"Longest reply gap at a running node that reached a majority: {max(gaps_s.values()):.2f} s.",
            *(f"  {gaps_s[name]:.2f} s: {name}" for name in slowest),
        )
        return "\n".join(lines)
