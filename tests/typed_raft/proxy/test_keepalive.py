"""The proxy notices a vanished client as soon as a node does."""

import asyncio
import socket
import sys

import pytest

from typed_raft.proxy import acceptors


@pytest.mark.skipif(sys.platform != "linux", reason="the timers are set only on Linux")
def test_accepted_client_is_dropped_after_two_minutes_without_a_reply_to_probes(monkeypatch):
    async def main():
        options = asyncio.get_running_loop().create_future()

        class Probe(asyncio.Protocol):
            def connection_made(self, transport):
                get = transport.get_extra_info("socket").getsockopt
                timers = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
                options.set_result(
                    (get(socket.SOL_SOCKET, socket.SO_KEEPALIVE), *(get(socket.IPPROTO_TCP, each) for each in timers))
                )
                transport.close()

        monkeypatch.setattr(acceptors, "Client", lambda _: Probe())
        with socket.create_server(("127.0.0.1", 0)) as listener:
            async with acceptors.ClientService(None, None).accepting(listener):
                with socket.create_connection(listener.getsockname()):
                    return await asyncio.wait_for(options, 60)

    is_on, idle_s, interval_s, probes = asyncio.run(main())
    assert (is_on, idle_s + probes * interval_s) == (1, 120)
