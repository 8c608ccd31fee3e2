"""Faults for a real cluster: nodes are killed, terminated or paused, or the links between them are cut."""

import signal
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from random import Random
from typing import Final

from tests.harness.checked_clients import CheckedClients
from tests.harness.links import Link, Links, LinkState
from tests.harness.nodes import Node, Nodes

NODE_FAULTS: Final = (
    *("kill the leader", "kill the leader", "kill a follower", "kill all"),
    *("end the leader", "stop the leader", "stop the leader", "stop a follower"),
    *("power off the leader", "power off a follower"),
)
NETWORK_FAULTS: Final = (
    *("cut the leader off", "cut the leader off", "cut a follower off", "cut the leader from a follower"),
    *("cut what the leader says", "cut what the leader hears", "cut any ways", "cut any ways, again and again"),
)
AWAY_S: Final = (0.0, 3.0)
"""Minimum and maximum duration of a fault, in seconds."""

FLICKER_S: Final = (0.0, 0.4)
"""Minimum and maximum duration of each cut when links are flapping, in seconds."""

QUIET_S: Final = (0.0, 1.0)
"""Minimum and maximum pause between faults in seconds; short, so that some faults hit during recovery."""


class FaultInjector:
    """Injector of one fault at a time, which also marks the periods in which a node's clients cannot expect replies.

    `note` is called with a description of each step.
    """

    def __init__(
        self, nodes: Nodes, links: Links, clients: CheckedClients, random: Random, note: Callable[[str], None]
    ) -> None:
        self._note: Final = note
        self._nodes: Final = nodes
        self._links: Final = links
        self._clients: Final = clients
        self._random: Final = random

    def run(self, kind: str) -> None:
        """Inject one fault of the named kind, and wait until the affected nodes serve again."""
        leader = self._nodes.leader()
        self._note(f"the leader is {_names([leader])}")
        if kind.startswith("cut"):
            self._cut(kind, self._nodes.all.index(leader))
        else:
            self._end(kind, leader)
        time.sleep(self._random.uniform(*QUIET_S))

    # --- node faults ---

    def _end(self, kind: str, leader: Node) -> None:
        followers = [node for node in self._nodes.all if node is not leader]
        chosen: Sequence[Node] = self._nodes.all if kind == "kill all" else [leader]
        if kind.endswith("follower"):
            chosen = [self._random.choice(followers)]
        if not kind.startswith("end"):
            self._clients.gaps.suspend(chosen)
        away_s = self._random.uniform(*AWAY_S)
        if kind.startswith("stop"):
            self._signal(chosen, signal.SIGSTOP)
            time.sleep(away_s)
            self._signal(chosen, signal.SIGCONT)
        elif kind.startswith("power off"):
            self._power_off(chosen[0], away_s)
        else:
            self._restart(chosen, away_s, signal.SIGTERM if kind.startswith("end") else signal.SIGKILL)
        self._come_back(chosen)

    def _signal(self, nodes: Sequence[Node], number: signal.Signals) -> None:
        self._note(f"{number.name} for {_names(nodes)}")
        for node in nodes:
            node.signal(number)

    def _start(self, nodes: Sequence[Node]) -> None:
        self._note(f"starting {_names(nodes)}")
        for node in nodes:
            node.start()

    def _restart(self, nodes: Sequence[Node], away_s: float, number: signal.Signals) -> None:
        self._signal(nodes, number)
        for node in nodes:
            node.wait()
        self._clients.gaps.suspend(nodes)
        time.sleep(away_s)
        self._start(nodes)

    def _power_off(self, node: Node, away_s: float) -> None:
        """Simulate a power failure: stall the node's links before killing it, so that its peers see no connection
        close.
        """
        links = [link for link in self._links.all if self._nodes.all.index(node) in link]
        self._set_links(links, "stalled")
        self._signal([node], signal.SIGKILL)
        node.wait()
        time.sleep(away_s)
        self._set_links(links, "open")
        self._start([node])

    def _come_back(self, nodes: Sequence[Node]) -> None:
        """End a fault: wait until `nodes` run, resume measuring their clients' waits, and wait until they serve
        reads.
        """
        for node in nodes:
            node.wait_until_running()
        self._clients.gaps.resume(nodes)
        for node in nodes:
            node.wait_until_serving()
            self._note(f"{_names([node])} serves")

    # --- network faults ---

    def _cut(self, kind: str, leader: int) -> None:
        until = time.monotonic() + self._random.uniform(*AWAY_S)
        again = kind.endswith("again and again")
        while True:
            cut = tuple(self._chosen(kind, leader))
            reaching = self._links.reaching(cut)
            lonely = [node for number, node in enumerate(self._nodes.all) if number not in reaching]
            self._clients.gaps.suspend(lonely)
            state: LinkState = self._random.choice(("closed", "stalled"))
            self._set_links(cut, state)
            time.sleep(self._random.uniform(*FLICKER_S) if again else max(0.0, until - time.monotonic()))
            self._set_links(cut, "open")
            self._come_back(lonely)
            if time.monotonic() >= until:
                return

    def _set_links(self, links: Sequence[Link], state: LinkState) -> None:
        self._note(f"{state}: {', '.join(f'node{sender + 1} to node{to + 1}' for sender, to in links) or 'no link'}")
        for link in links:
            self._links.set_state(link, state)

    def _chosen(self, kind: str, leader: int) -> Iterator[Link]:
        """Yield the links to cut for this kind of fault."""
        follower = self._random.choice([node for node in range(len(self._nodes.all)) if node != leader])
        for link in self._links.all:
            match kind:
                case "cut the leader off":
                    is_cut = leader in link
                case "cut a follower off":
                    is_cut = follower in link
                case "cut the leader from a follower":
                    is_cut = set(link) == {leader, follower}
                case "cut what the leader says":
                    is_cut = link[0] == leader
                case "cut what the leader hears":
                    is_cut = link[1] == leader
                case _:
                    is_cut = self._random.random() < 1 / 3
            if is_cut:
                yield link


def _names(nodes: Iterable[Node]) -> str:
    return ", ".join(f"{node.directory.name} ({node.name})" for node in nodes)
