"""The time at which the proxy reports an outage, with scripted nodes in virtual time."""

import asyncio
import math
import selectors
from unittest.mock import Mock

import pytest

from client_failover.identity import ClusterIdentity
from client_failover.nodes import NodeList
from protocol.resp import notices
from typed_raft.proxy import watcher

FAULT_AT = 10.25
NOTICING_S = 2.0
"""Seconds after which a node notices that it has no majority."""


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock jumps to the next timer."""

    def __init__(self) -> None:
        self.now, selector = 0.0, selectors.SelectSelector()
        selector.select = self._skip
        super().__init__(selector)

    def _skip(self, seconds):
        self.now += seconds
        return []

    def time(self) -> float:
        return self.now


class Node:
    """A connection to a node that has a `fault` from `FAULT_AT` until `ends_at`."""

    is_attached = True

    def __init__(self, fault: str, ends_at: float) -> None:
        self._fault, self._ends_at, self._loop = fault, ends_at, asyncio.get_running_loop()
        self._connected_at = self._loop.time()

    async def call(self, *_: str) -> bytes:
        now = self._loop.time()
        if self._fault == "frozen" and FAULT_AT <= now < self._ends_at:
            await asyncio.sleep(self._ends_at - now)
        if self._fault == "alone" and FAULT_AT + NOTICING_S <= now < self._ends_at:
            raise watcher._UnfitError("no quorum")
        if self._fault == "disconnects" and self._connected_at < FAULT_AT <= now:
            raise watcher._UnfitError("it closed the connection")
        return b"+OK\r\n"

    attach = check = call

    def close(self) -> None:
        pass


def reports(monkeypatch, faults: str, seconds: float) -> list[tuple[float, bool]]:
    """Return the changes of the proxy's readiness, each with its time since the faults began."""
    nodes, log, changes = NodeList((name, 1) for name in "012"), [], []
    nodes.cluster.adopt(ClusterIdentity("ours"))

    async def connect(_, address) -> Node:
        return Node(faults.split()[int(address[0])], FAULT_AT + seconds)

    async def watch() -> None:
        watching, loop = watcher.Watcher(nodes, None, None, log.append), asyncio.get_running_loop()
        task, was_ready = asyncio.create_task(watching.run()), True
        while await asyncio.sleep(0.05, loop.time() < 60):
            if was_ready != (not watching.trouble):
                changes.append((loop.time() - FAULT_AT, was_ready := not was_ready))
        assert not task.done()

    monkeypatch.setattr(watcher.RESOLVER, "prefetch", lambda _: None)
    monkeypatch.setattr(watcher.Watcher, "_connect", connect)
    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(watch())
    assert any(line.event == "cluster.unavailable" for line in log) == bool(changes)
    return changes


@pytest.mark.parametrize("faults", ["frozen frozen alone", "frozen alone frozen", "alone frozen frozen", "frozen " * 3])
def test_frozen_majority_is_reported_within_five_seconds_and_until_its_end(monkeypatch, faults) -> None:
    (failed_at, _), (recovered_at, _) = reports(monkeypatch, faults, 30)
    assert (0 < failed_at < 5, 30 <= recovered_at < 31) == (True, True)


@pytest.mark.parametrize(
    ("faults", "seconds"),
    [("frozen fine fine", math.inf), ("alone fine fine", math.inf), ("frozen " * 3, 2.5), ("disconnects " * 3, 0)],
)
def test_fault_that_leaves_the_cluster_available_raises_no_alarm(monkeypatch, faults, seconds) -> None:
    assert reports(monkeypatch, faults, seconds) == []


def test_polled_node_of_another_cluster_does_not_replace_the_members(monkeypatch) -> None:
    nodes = NodeList([("ours", 1), ("foreign", 1)])
    nodes.cluster.adopt(ClusterIdentity("ours"))
    nodes.learn("ours:1 member:1")
    before, polls = nodes.addresses, []

    async def connect(_, address, _tls):
        def write(request: bytes) -> None:
            polls.append(address[0])
            notice = notices.nodes(["foreign:1", "stranger:1"]) if address[0] == "foreign" else ""
            reader.feed_data(f"{notice}+OK\r\n".encode() if b"ATTACH" in request else b"+OK\r\n")

        reader = asyncio.StreamReader()
        return reader, Mock(write=write)

    async def watch() -> None:
        task = asyncio.create_task(watcher.Watcher(nodes, None, None, lambda _: None).run())
        await asyncio.sleep(15)
        assert not task.done()

    monkeypatch.setattr(watcher.RESOLVER, "prefetch", lambda _: None)
    monkeypatch.setattr(watcher, "connect_by_name", connect)
    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(watch())
    assert (nodes.addresses, "foreign" in polls) == (before, True)
