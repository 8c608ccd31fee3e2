"""The listener's poll loop: pending events, such as a disconnect found while sending, and backpressure."""

import select
import socket
import threading
from contextlib import closing
from unittest.mock import Mock

from messages.kvstore.gateway import Disconnected
from server.net.clients import ClientLimits
from server.peers.listener import Listener


def test_listener_poll_returns_at_once_when_events_are_pending():
    unused = {name: Mock() for name in ("handler", "on_linked", "audit", "log")}
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        closing(Listener(listener, frame_bytes_max=100, limits=ClientLimits(), tls=None, **unused)) as port,
    ):
        port.clients.events.append(Disconnected(connection=1))
        wake = Mock(side_effect=port.wake)
        rescue = threading.Timer(20, wake)
        rescue.start()
        has_news = port.poll(60)
        rescue.cancel()
    assert has_news
    assert not wake.called


def test_clients_are_not_read_while_the_gateway_is_busy():
    unused = {name: Mock() for name in ("handler", "on_linked", "audit", "log")}
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        closing(Listener(listener, frame_bytes_max=100, limits=ClientLimits(), tls=None, **unused)) as port,
        socket.create_connection(listener.getsockname()) as client,
    ):
        port.poll(60)  # accepts the client
        port.is_gateway_busy = lambda: True
        client.sendall(b"PING\r\n")
        assert select.select([port.clients.poller], [], [], 60)[0]
        assert not port.poll(0)
        assert not port.clients.events
        port.is_gateway_busy = lambda: False
        assert port.poll(60)
        assert port.clients.events[-1].data == b"PING\r\n"
