"""The ways between the nodes of a cluster, each of which can be cut: who still reaches a majority?"""

import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import permutations
from typing import Final, TypeAlias

from benchmarks.relay import LinkState
from benchmarks.support.nodes import ROOT, Endpoint, free_ports

Link: TypeAlias = tuple[int, int]
"""From one node to another, by their places in the cluster."""


class Links(ABC):
    """All of them between `count` nodes, open at first."""

    def __init__(self, count: int) -> None:
        self.all: Final[tuple[Link, ...]] = tuple(permutations(range(count), 2))
        self._count: Final = count

    def reaching(self, cut: Iterable[Link]) -> tuple[int, ...]:
        """Which nodes reach a majority, there and back, when these ways are cut."""
        gone = set(cut)
        return tuple(
            node
            for node in range(self._count)
            if 2 * sum(not {(node, other), (other, node)} & gone for other in range(self._count)) > self._count
        )

    @abstractmethod
    def set_state(self, link: Link, state: LinkState) -> None:
        """Cut it, or open it again; return when that is so."""

    def open(self) -> None:
        """Open all."""
        for link in self.all:
            self.set_state(link, "open")


class RelayedLinks(Links):
    """Those through `benchmarks.relay`, a process that ends with this one."""

    def __init__(self, relay: "subprocess.Popen[str]", advertised: tuple[int, ...], listening: tuple[int, ...]) -> None:
        super().__init__(len(advertised))
        self._relay: Final = relay
        self._advertised: Final = advertised
        self.endpoints: Final = tuple(
            Endpoint(port=port, address=f"127.0.0.1:{other}", options=("--listen", f"127.0.0.1:{port}"))
            for port, other in zip(listening, advertised, strict=True)
        )

    def set_state(self, link: Link, state: LinkState) -> None:
        """Tell the relay, and wait until it has answered."""
        sender, receiver = (self._advertised[node] for node in link)
        assert self._relay.stdin is not None
        self._relay.stdin.write(f"{sender} {receiver} {state}\n")
        self._relay.stdin.flush()
        self.ready()

    def ready(self) -> None:
        """Return when it has done what it was told."""
        assert self._relay.stdout is not None
        if self._relay.stdout.readline() != "\n":
            raise RuntimeError("The relay has ended.")


@contextmanager
def relayed(count: int = 3) -> Iterator[RelayedLinks]:
    """A relay between so many nodes on loopback, whose places are its `endpoints`."""
    ports = free_ports(2 * count)
    advertised, listening = ports[:count], ports[count:]
    pairs = (f"{outside}={inside}" for outside, inside in zip(advertised, listening, strict=True))
    command = (sys.executable, "-m", "benchmarks.relay", *pairs)
    with subprocess.Popen(  # noqa: S603  # our own
        command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as relay:
        try:
            links = RelayedLinks(relay, advertised, listening)
            links.ready()
            yield links
        finally:
            relay.kill()
