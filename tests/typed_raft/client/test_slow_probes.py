"""`connect` for threads leaves a stalled node even if the other nodes are far from each other."""

import socket
import time
from types import SimpleNamespace

from protocol.resp.notices import STALLED, STALLED_INTERVAL_S
from typed_raft.client import sync_adapter
from typed_raft.client.failover import Cluster


def test_python_client_takes_the_reply_to_a_probe_after_it_has_stopped_blocking_for_it(monkeypatch) -> None:
    clock, peers = SimpleNamespace(now=time.monotonic()), []

    def dial(_address, _limit_s: float) -> socket.socket:
        ours, theirs = socket.socketpair()
        peers.append(theirs)
        return ours

    monkeypatch.setattr(sync_adapter, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(sync_adapter, "_WITNESS_TIMEOUT_S", 0.001)
    adapter = sync_adapter.SyncAdapter(Cluster("a:1,b:2", timeout_s=6, failover_timeout_s=10), dial)
    try:
        adapter.send([b"PING\r\n"])
        for number in range(3):
            peers[0].sendall(STALLED.encode())
            if number == 1:
                peers[1].sendall(b"$7\r\na:1 b:2\r\n")
            adapter.can_read(0)
            clock.now += STALLED_INTERVAL_S
        assert adapter.getpeername() == ("b", 2)
    finally:
        adapter.close()
        for peer in peers:
            peer.close()
