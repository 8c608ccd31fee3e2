"""Which nodes can serve when links are cut, and how the relay closes and stalls a link."""

import socket

import pytest

from protocol.net.address import HostPort
from protocol.net.hello import BootstrapRequest, connect_to, encode_hello
from protocol.net.sockets import frame
from tests.harness.links import Links, relayed

FRAME = frame(b"x" * 1000)


class FakeLinks(Links):
    """Links without real relays."""

    def set_state(self, link, state) -> None:
        raise AssertionError("nothing is cut")


@pytest.mark.parametrize(
    ("cut", "reaching"),
    [
        ([], (0, 1, 2)),
        ([(0, 1), (1, 0)], (0, 1, 2)),
        ([(0, 1), (0, 2)], (1, 2)),
        ([(0, 1), (2, 0)], (1, 2)),
        ([(0, 1), (1, 2), (2, 0)], ()),
    ],
)
def test_node_is_expected_to_serve_only_if_it_reaches_a_majority_both_ways(cut, reaching) -> None:
    assert FakeLinks(3).reaching(cut) == reaching


@pytest.fixture(scope="module")
def links():
    with relayed(2) as links:
        yield links


@pytest.fixture
def ends(links):
    """Return both ends of a connection from node 0 to node 1."""
    one, other = links.endpoints
    begin = encode_hello(BootstrapRequest(disk="d", address=one.advertised, cluster=()))
    with (
        socket.create_server(("127.0.0.1", other.port)) as server,
        connect_to(HostPort.parse(other.advertised)) as dials,
    ):
        dials.sendall(begin)
        stream, _ = server.accept()
        with stream:
            assert stream.recv(len(begin), socket.MSG_WAITALL) == begin
            yield dials, stream
    links.open()


@pytest.mark.processes
def test_closed_link_ends_the_connection_partway_through_the_next_data(links, ends) -> None:
    dials, stream = ends
    links.set_state((0, 1), "closed")
    dials.sendall(FRAME)
    assert len(stream.recv(len(FRAME) + 1, socket.MSG_WAITALL)) <= len(FRAME)
    assert stream.recv(1) == b""


@pytest.mark.processes
def test_stalled_link_passes_nothing_until_it_is_reopened(links, ends) -> None:
    dials, stream = ends
    links.set_state((0, 1), "stalled")
    dials.sendall(FRAME)
    stream.settimeout(0.1)
    with pytest.raises(TimeoutError):
        stream.recv(1)
    links.set_state((1, 0), "closed")
    links.set_state((0, 1), "open")
    stream.settimeout(30)
    assert stream.recv(len(FRAME), socket.MSG_WAITALL) == FRAME
