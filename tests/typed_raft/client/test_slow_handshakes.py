"""`connect` for threads, at a node whose TCP or TLS handshake takes longer than the client's first time limit."""

import socket
import time
from types import SimpleNamespace

import pytest

from client_failover.link import SILENCE_S
from typed_raft.client import sync_adapter
from typed_raft.client.failover import Cluster


@pytest.mark.parametrize("addresses", ["a:1", "a:1,b:2,c:3"])
def test_python_client_allows_more_time_for_a_handshake_after_all_have_timed_out(addresses, monkeypatch) -> None:
    clock, limits_s = SimpleNamespace(now=time.monotonic()), []

    def monotonic() -> float:
        clock.now += 0.001
        return clock.now

    def handshake(_address, limit_s: float) -> socket.socket:
        limits_s.append(limit_s)
        clock.now += min(limit_s, 1.5 * SILENCE_S)
        if limit_s < 1.5 * SILENCE_S:
            raise TimeoutError
        return ours

    monkeypatch.setattr(sync_adapter, "time", SimpleNamespace(monotonic=monotonic))
    monkeypatch.setattr(sync_adapter, "_WAIT_S_MAX", 0.0)
    ours, node = socket.socketpair()
    with ours, node:
        node.sendall(b"+OK\r\n$2\r\nid\r\n$7\r\nb:2 c:3\r\n")  # for SESSION ATTACH, CLUSTER and NODES
        adapter = sync_adapter.SyncAdapter(Cluster(addresses, timeout_s=6, failover_timeout_s=10), handshake)
        adapter.send([b"PING\r\n"])
        while not adapter.core.node.is_authenticated:
            adapter.can_read(0)
        node.sendall(b"+PONG\r\n")
        assert adapter.recv(100) == b"+PONG\r\n"
    assert [round(each / SILENCE_S) for each in limits_s] == [1] * len(addresses.split(",")) + [2]
