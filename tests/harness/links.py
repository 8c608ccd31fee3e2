"""Directed links between the nodes of a real cluster, which can be cut to create network partitions."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from itertools import permutations
from typing import Final, TypeAlias

from tests.harness.nodes import Endpoint
from typed_raft.launcher.ports import reserved_ports
from typed_raft.testing.links import LinkState as LinkState  # noqa: PLC0414  # part of this module's interface
from typed_raft.testing.links import Relay

Link: TypeAlias = tuple[int, int]
"""A directed link, as the indexes of the sending and the receiving node."""


class Links(ABC):
    """All directed links between `count` nodes, initially open."""

    def __init__(self, count: int) -> None:
        self.all: Final[tuple[Link, ...]] = tuple(permutations(range(count), 2))
        self._count: Final = count

    def reaching(self, cut: Iterable[Link]) -> tuple[int, ...]:
        """Return the nodes that still have two-way links to a majority when these links are cut."""
        gone = set(cut)
        return tuple(
            node
            for node in range(self._count)
            if 2 * sum(not {(node, other), (other, node)} & gone for other in range(self._count)) > self._count
        )

    @abstractmethod
    def set_state(self, link: Link, state: LinkState) -> None:
        """Cut or reopen a link, and return once the change is in effect."""

    def open(self) -> None:
        """Reopen all links."""
        for link in self.all:
            self.set_state(link, "open")


class RelayedLinks(Links):
    """Links that pass through a relay process, which exits when this process does."""

    def __init__(self, relay: Relay, advertised: tuple[int, ...], listening: tuple[int, ...]) -> None:
        super().__init__(len(advertised))
        self._relay: Final = relay
        self._advertised: Final = advertised
        self.endpoints: Final = tuple(
            Endpoint(port=port, address=f"127.0.0.1:{other}", options=("--listen", f"127.0.0.1:{port}"))
            for port, other in zip(listening, advertised, strict=True)
        )

    def set_state(self, link: Link, state: LinkState) -> None:
        """Send the new state to the relay and wait for its confirmation."""
        sender, receiver = (self._advertised[node] for node in link)
        self._relay.set_link(sender, receiver, state)

    def set_delay(self, link: Link, delay_ms: int) -> None:
        """Delay the data on a link from now on."""
        sender, receiver = (self._advertised[node] for node in link)
        self._relay.set_delay(sender, receiver, delay_ms)


@contextmanager
def relayed(count: int = 3) -> Iterator[RelayedLinks]:
    """Run a relay for `count` loopback nodes. Start the nodes at the `endpoints` of the yielded links."""
    with reserved_ports(2 * count) as ports:
        advertised, listening = ports[:count], ports[count:]
        with closing(Relay(dict(zip(advertised, listening, strict=True)))) as relay:
            yield RelayedLinks(relay, advertised, listening)
