"""Every part that dials resets a connection to itself, so that the port stays free for its node."""

import asyncio
import socket

import pytest

from protocol.net.address import HostPort
from protocol.net.bind import listen
from protocol.net.hello import connect_to
from protocol.net.resp_connection import open_stream
from tests.harness.nodes import free_ports
from tests.other_systems import require_linux
from typed_raft.client.sync_connection import _Resolving
from typed_raft.driver.resolver import connect_by_name

HOST = "127.0.0.1"
DIALLERS = {
    "peer": lambda port: connect_to(HostPort(host=HOST, port=port)),
    "command": lambda port: open_stream(HostPort(host=HOST, port=port), 60),
    "client": lambda port: _Resolving(host=HOST, port=port)._connect(),
    "proxy": lambda port: asyncio.run(connect_by_name(asyncio.open_connection, (HOST, port), None)),
}


@pytest.fixture
def port(monkeypatch):
    """The source port of the next connection. One of the system's choice may be shared with other programs."""
    require_linux("its rules for source ports")
    (port,), connect = free_ports(1), socket.socket.connect

    def connect_from_that_port(stream, target):
        stream.bind((HOST, port))
        connect(stream, target)

    monkeypatch.setattr(socket.socket, "connect", connect_from_that_port)
    return port


@pytest.mark.parametrize("name", DIALLERS)
def test_connection_to_itself_is_refused_and_leaves_the_port_free(name, port):
    with pytest.raises(ConnectionRefusedError):
        DIALLERS[name](port)
    with socket.socket() as listener:
        listener.bind((HOST, port))


def test_node_can_listen_on_the_source_port_of_a_connection_between_its_peers(port):
    with socket.create_server((HOST, 0)) as peer, DIALLERS["peer"](peer.getsockname()[1]):
        listen(HostPort(host=HOST, port=port)).close()
