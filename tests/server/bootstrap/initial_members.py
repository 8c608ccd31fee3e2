"""Initial members of a cluster on loopback, which can be started, crashed and restarted."""

import os
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from functools import partial
from pathlib import Path

import pytest

from protocol.net.address import HostPort
from protocol.net.tls import Tls
from server.bootstrap.initial_cluster import bootstrap_node
from server.peers.identity import Identity
from tests.server.stage import Node, Stage, address_of, bound_to


class Crash(BaseException):
    """A simulated crash of the process."""


class Crashes(threading.local):
    """Crashes a node after a given number of write steps, counted per thread."""

    def __init__(self) -> None:
        self.steps_left = 0
        """0: it is not ended."""

    def patch(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Count each call that makes data durable or visible."""
        for name in ("fsync", "replace"):
            monkeypatch.setattr(os, name, partial(self._step, getattr(os, name)))

    def _step(self, do: Callable[..., None], *arguments: object, **named: object) -> None:
        do(*arguments, **named)
        if self.steps_left:
            self.steps_left -= 1
            if not self.steps_left:
                raise Crash


class InitialMembers(Stage):
    """Nodes with a directory and an address each. After bootstrap, each replies to the others as a node does."""

    def __init__(self, directory: Path, count: int, tls: Tls | None = None) -> None:
        super().__init__()
        self._tls = tls
        self.directories = [directory / f"data{number}" for number in range(count)]
        self.bounds = [bound_to() for _ in range(count)]
        for bound in self.bounds:
            self.callback(bound.close)
        self.addresses = tuple(map(address_of, self.bounds))
        self.said: list[list[str]] = [[] for _ in range(count)]
        self.passwords: list[bytes | None] = [None] * count
        self._started: list[Future[Identity]] = []
        self._crashes = Crashes()
        self.patch = self._crashes.patch

    def found(self, number: int, cluster: Sequence[HostPort] | None = None) -> Identity:
        """Run the bootstrap in the test's own thread."""
        self.bounds[number].listen()
        return bootstrap_node(
            self.directories[number],
            address=self.addresses[number],
            cluster=self.addresses if cluster is None else tuple(cluster),
            listener=self.bounds[number],
            tls=self._tls,
            read_password=lambda: self.passwords[number],
            log=self.said[number].append,
        )

    def start(self, number: int, cluster: Sequence[HostPort] | None = None, crash_after: int = 0) -> Future[Identity]:
        """Run the bootstrap in a thread; with `crash_after`, crash after that many write steps."""

        result: Future[Identity] = Future()

        def run() -> None:
            self._crashes.steps_left = crash_after
            try:
                result.set_result(self.found(number, cluster))
            except BaseException as error:  # noqa: BLE001  # the test looks at it
                result.set_exception(error)

        self._started.append(result)
        threading.Thread(target=run, daemon=True).start()
        return result

    def turn(self) -> None:
        """Let the bootstrapped nodes reply to the others."""
        for each in [each for each in self._started if each.done()]:
            self._started.remove(each)
            if each.exception() is None:
                who = each.result()
                bound = self.bounds[self.addresses.index(who.members[who.node])]
                self.add(Node(who, bound, tls=self._tls))
        super().turn()

    def results(self, *started: Future[Identity]) -> list[Identity]:
        """Wait until all nodes have finished the bootstrap."""
        self.until(lambda: all(each.done() for each in started))
        return [each.result() for each in started]
