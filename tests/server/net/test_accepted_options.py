"""A connection gets keepalive even if its handshake was complete before the server was set up."""

import socket
from contextlib import closing
from unittest.mock import Mock

import pytest

from protocol.http.http_server import MetricsServer
from server.net.acceptor import Acceptor


@pytest.fixture
def early():
    """A listener without options, and a client that waits in its backlog."""
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        yield listener, client


def has_options(stream) -> bool:
    options = (socket.SOL_SOCKET, socket.SO_KEEPALIVE), (socket.IPPROTO_TCP, socket.TCP_NODELAY)
    return all(stream.getsockopt(*each) for each in options)


def test_node_sets_the_options_of_an_early_connection(early) -> None:
    accepted = []
    Acceptor(early[0], Mock(), lambda stream, _at: accepted.append(stream), Mock()).accept_ready(0.0)
    with accepted[0] as stream:
        assert has_options(stream)


def test_http_server_sets_the_options_of_an_early_connection(early, monkeypatch) -> None:
    (listener, client), found = early, []
    monkeypatch.setattr("protocol.http.http_server._Handler", lambda stream, *_: found.append(has_options(stream)))
    with closing(MetricsServer(listener.dup(), {})) as server:
        server.start()
        assert client.recv(1) == b""
    assert found == [True]
