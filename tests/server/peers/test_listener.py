"""Sending can make news, too, as when a client turns out to be gone: nobody waits for the network behind that."""

import socket
import threading
from contextlib import closing
from unittest.mock import Mock

from messages.gateway import Disconnected
from server.net.clients import ClientLimits
from server.peers.listener import Listener


def test_what_is_there_already_is_not_waited_for():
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
