"""Directed links between the nodes of a real cluster, which can be cut to create network partitions."""

import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import permutations
from typing import Final, Literal, TypeAlias

from benchmarks.support.nodes import ROOT, Endpoint, free_ports

LinkState: TypeAlias = Literal["open", "closed", "stalled"]
"""The state of a link: connections on a `closed` one are closed, and those on a `stalled` one pass no data."""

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
    """Links that pass through a `benchmarks.relay` process, which exits when this process does."""

    def __init__(self, relay: "subprocess.Popen[str]", advertised: tuple[int, ...], listening: tuple[int, ...]) -> None:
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
        assert self._relay.stdin is not None
        self._relay.stdin.write(f"{sender} {receiver} {state}\n")
        self._relay.stdin.flush()
        self.ready()

    def ready(self) -> None:
        """Wait for the relay's next confirmation line; raises RuntimeError if the relay has exited."""
        assert self._relay.stdout is not None
        if self._relay.stdout.readline() != "\n":
            raise RuntimeError("The relay has exited.")


@contextmanager
def relayed(count: int = 3) -> Iterator[RelayedLinks]:
    """Run a relay for `count` loopback nodes. Start the nodes at the `endpoints` of the yielded links."""
    ports = free_ports(2 * count)
    advertised, listening = ports[:count], ports[count:]
    pairs = (f"{outside}={inside}" for outside, inside in zip(advertised, listening, strict=True))
    command = (sys.executable, "-m", "benchmarks.relay", *pairs)
    with subprocess.Popen(  # noqa: S603  # trusted command
        command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as relay:
        try:
            links = RelayedLinks(relay, advertised, listening)
            links.ready()
            yield links
        finally:
            relay.kill()
