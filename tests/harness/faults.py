"""The fault injector for real clusters.

kill         SIGKILL
stop         SIGTERM, after which a leader transfers its leadership before it exits
freeze       SIGSTOP; the node's connections stay open
cut-off      a partition from the other nodes, which clients do not share
power-off    SIGKILL after a partition, so that the other nodes see no connection close
remove       the node is removed from the cluster, and a new member takes its address
restart-all  SIGKILL for all nodes, which start again at once
"""

import signal
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Final

from tests.harness.evidence import EVIDENCE
from tests.harness.links import Link, Links, LinkState
from tests.harness.nodes import Node, Nodes
from tests.harness.reply_gaps import ReplyGaps

FAULTS: Final = ("kill", "stop", "freeze", "cut-off", "remove")
"""The faults of one node from which every client should recover."""
RESTART_ALL: Final = "restart-all"


class Faults:
    """Injector whose faults last for a `with` block. After the block, the affected nodes serve again.

    Partitions need `links`. `gaps` is told while a node's clients cannot expect replies. Each step is noted in
    `EVIDENCE`.
    """

    def __init__(self, nodes: Nodes, links: Links | None = None, gaps: ReplyGaps | None = None) -> None:
        self._nodes: Final = nodes
        self._links: Final = links
        self._gaps: Final = gaps or ReplyGaps()

    @contextmanager
    def applied(self, fault: str, *victims: Node) -> Iterator[None]:
        """Apply one of the faults that the module lists to these nodes."""
        self._nodes.elections.end()
        victims = tuple(self._nodes.all) if fault == RESTART_ALL else victims
        if fault != "stop":  # a node that is stopping still serves its clients
            self._gaps.suspend(victims)
        with self._fault(fault, victims):
            self._gaps.suspend(victims)
            yield
        self._recover(victims)

    def inject(self, fault: str, *victims: Node, seconds: float = 0.0) -> None:
        """Apply a fault for some time."""
        with self.applied(fault, *victims):
            time.sleep(seconds)

    @contextmanager
    def cut(self, links: Sequence[Link], state: LinkState = "stalled") -> Iterator[None]:
        """Cut any directed links."""
        self._nodes.elections.end()
        reaching = self._required_links().reaching(links)
        isolated = [node for number, node in enumerate(self._nodes.all) if number not in reaching]
        self._gaps.suspend(isolated)
        with self._links_in_state(links, state):
            yield
        self._recover(isolated)

    @contextmanager
    def _fault(self, fault: str, victims: Sequence[Node]) -> Iterator[None]:
        match fault:
            case "freeze":
                self._signal(victims, signal.SIGSTOP)
                yield
                self._signal(victims, signal.SIGCONT)
            case "cut-off":
                with self._isolated(victims):
                    yield
            case "kill" | "stop":
                self._end(victims, signal.SIGKILL if fault == "kill" else signal.SIGTERM)
                yield
                self._start(victims)
            case "power-off":
                with self._isolated(victims):
                    self._end(victims, signal.SIGKILL)
                    yield
                self._start(victims)
            case "restart-all":
                self._end(victims, signal.SIGKILL)
                self._start(victims)
                yield
            case "remove":
                (victim,) = victims
                EVIDENCE.note(f"removing {_names(victims)}")
                self._nodes.remove(victim)
                yield
                aside = tempfile.mkdtemp(prefix="removed-", dir=self._nodes.directory)
                victim.directory.rename(aside)  # keeps its trail
                victim.options = (*self._nodes.options, "--join", self._nodes.other_than(victim).name)
                self._start(victims)
            case _:
                raise ValueError(f"Unknown fault {fault!r}.")

    def _signal(self, nodes: Sequence[Node], number: signal.Signals) -> None:
        EVIDENCE.note(f"{number.name} for {_names(nodes)}")
        for node in nodes:
            node.signal(number)

    def _end(self, nodes: Sequence[Node], number: signal.Signals) -> None:
        self._signal(nodes, number)
        for node in nodes:
            node.wait()

    def _start(self, nodes: Sequence[Node]) -> None:
        EVIDENCE.note(f"starting {_names(nodes)}")
        for node in nodes:
            node.start()

    def _recover(self, nodes: Sequence[Node]) -> None:
        """Wait until `nodes` run, count their clients' waits again, and wait until they serve reads."""
        for node in nodes:
            node.wait_until_running()
        self._gaps.resume(nodes)
        for node in nodes:
            node.wait_until_serving()
            EVIDENCE.note(f"{_names([node])} serves")

    def _isolated(self, nodes: Sequence[Node]) -> AbstractContextManager[None]:
        numbers = {self._nodes.all.index(node) for node in nodes}
        return self._links_in_state([link for link in self._required_links().all if numbers & set(link)], "stalled")

    @contextmanager
    def _links_in_state(self, links: Sequence[Link], state: LinkState) -> Iterator[None]:
        self._set_links(links, state)
        yield
        self._set_links(links, "open")

    def _set_links(self, links: Sequence[Link], state: LinkState) -> None:
        EVIDENCE.note(f"{state}: {', '.join(f'node{sender + 1} to node{to + 1}' for sender, to in links) or 'no link'}")
        for link in links:
            self._required_links().set_state(link, state)

    def _required_links(self) -> Links:
        if self._links is None:
            raise ValueError("A partition needs the links of `relayed` or `machines`.")
        return self._links


def _names(nodes: Sequence[Node]) -> str:
    return ", ".join(f"{node.directory.name} ({node.name})" for node in nodes)
