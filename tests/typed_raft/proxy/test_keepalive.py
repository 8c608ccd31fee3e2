"""The proxy notices a vanished client as soon as a node does."""

import socket
import sys

import pytest

from tests.typed_raft.proxy.scripted_node import run


@pytest.mark.skipif(sys.platform != "linux", reason="the timers are set only on Linux")
def test_client_of_a_listener_without_options_is_dropped_after_two_minutes_without_a_reply_to_probes():
    async def scenario(setup):
        await setup.send(b"SET a 1\r\n")
        (client,) = setup.clients.open
        get = client._socket._transport.get_extra_info("socket").getsockopt
        timers = (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT)
        return get(socket.SOL_SOCKET, socket.SO_KEEPALIVE), *(get(socket.IPPROTO_TCP, each) for each in timers)

    is_on, idle_s, interval_s, probes = run(scenario)
    assert (is_on, idle_s + probes * interval_s) == (1, 120)
