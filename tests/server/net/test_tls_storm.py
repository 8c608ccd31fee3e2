"""When many TLS clients connect at once, they wait for their turn; none is closed to make room for another."""

import resource
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest

from protocol.net.tls import tls_from
from server.net import tls_handshake
from server.net.clients import UNIDENTIFIED_MAX, ClientLimits
from tests.server.certificates import Authority
from tests.server.stage import Node, Stage, address_of, identity, listening, names

(A,) = names(1)


class Storm:
    def __init__(self, stage: Stage, directory, clients_max: int) -> None:
        self.stage, bound = stage, listening()
        bound.listen(1024)
        tls = tls_from(Authority().directory(directory))
        limits = ClientLimits(clients_max=clients_max)
        self.node = stage.add(Node(identity(A, {A: address_of(bound)}), bound, tls=tls, limits=limits))
        self.handshakes = self.node.network._listener._handshakes
        self.context = ssl.create_default_context(cafile=directory / "authority.pem")
        self.context.check_hostname = False

    def connect(self) -> socket.socket:
        stream = self.stage.enter_context(socket.create_connection(self.node.bound.getsockname(), timeout=30))
        self.stage.turn()
        return stream

    def shake_hands(self, stream: socket.socket) -> str | None:
        """Complete a client's handshake, and return the TLS version."""
        with ThreadPoolExecutor(1) as thread:
            secured = thread.submit(self.context.wrap_socket, stream)
            self.stage.until(secured.done)
        return self.stage.enter_context(secured.result()).version()


@pytest.fixture
def stage(monkeypatch):
    monkeypatch.setattr(tls_handshake, "HANDSHAKE_TIMEOUT_S", 600)
    monkeypatch.setattr(tls_handshake, "FULL_TIMEOUT_S", 600)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(files[0], min(4096, files[1])), files[1]))
    with Stage() as stage:
        yield stage
    resource.setrlimit(resource.RLIMIT_NOFILE, files)


def test_first_and_last_of_many_waiting_tls_clients_complete_their_handshakes(stage, tmp_path) -> None:
    storm = Storm(stage, tmp_path / "a", clients_max=2000)
    streams = [storm.connect() for _ in range(1100)]
    stage.until(lambda: storm.handshakes.pending == len(streams))
    assert storm.shake_hands(streams[0])
    assert storm.shake_hands(streams[-1])


def test_beyond_the_connection_limit_clients_wait_until_a_slot_is_free(stage, tmp_path) -> None:
    storm, slots = Storm(stage, tmp_path / "a", clients_max=1), 1 + UNIDENTIFIED_MAX
    streams = [storm.connect() for _ in range(slots + 1)]
    stage.until(lambda: storm.node.audit.events("door.shut"))
    assert storm.handshakes.pending == slots
    assert storm.shake_hands(streams[0])
    streams[1].close()
    assert storm.shake_hands(streams[-1])


def test_client_that_gives_up_during_its_handshake_is_not_logged_as_refused(stage, tmp_path) -> None:
    storm, hello = Storm(stage, tmp_path / "a", clients_max=1), ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        storm.context.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    stream = storm.connect()
    stage.until(lambda: storm.handshakes.pending == 1)
    stream.sendall(hello.read())
    assert stream.recv(1)
    stream.shutdown(socket.SHUT_WR)
    stage.until(lambda: storm.handshakes.pending == 0)
    assert storm.shake_hands(storm.connect())
    stage.turn()
    assert storm.node.audit.events("link.refused") == []


def test_stalled_tls_handshakes_do_not_lock_clients_out_of_a_node_at_its_connection_limit(
    stage, tmp_path, monkeypatch
) -> None:
    storm = Storm(stage, tmp_path / "a", clients_max=1)
    stalled = [storm.connect() for _ in range(1 + UNIDENTIFIED_MAX)]
    last = storm.connect()
    stage.until(lambda: storm.handshakes.is_full)
    monkeypatch.setattr(tls_handshake, "FULL_TIMEOUT_S", 0)
    assert stalled[0].recv(1) == b""
    monkeypatch.setattr(tls_handshake, "FULL_TIMEOUT_S", 600)
    assert storm.shake_hands(last)
