"""The real listeners of a node and of the proxy, plain and TLS, with clients that misbehave beside a good one."""

import socket
import ssl
import struct
from contextlib import ExitStack, suppress
from random import Random

import pytest
import redis

from protocol.net.tls_socket import TlsSocket
from tests.server.certificates import Authority
from tests.sizes import sized
from tests.typed_raft.proxy.real_proxy import HANG_S, get, wait_until
from typed_raft.launcher.ports import free_ports
from typed_raft.launcher.process import NodeProcess
from typed_raft.testing import LocalCluster, LocalProxy
from util.installation import child_environment

pytestmark = pytest.mark.processes

PASSWORD = "secret"
LOGIN = f"AUTH {PASSWORD}\r\n".encode()


class Target:
    """A listener on loopback. `log` returns the log of its process."""

    def __init__(self, port, log, authority=None, metrics_port=None) -> None:
        self.port, self.log, self.metrics_port = port, log, metrics_port
        self.context = authority and ssl.create_default_context(cafile=authority)
        if self.context:
            self.context.sslsocket_class = TlsSocket  # or a broken connection of the test would break `store`
        tls = {"ssl": True, "ssl_ca_certs": authority} if authority else {}
        self.store = redis.Redis("localhost", port, password=PASSWORD, retry=None, socket_timeout=HANG_S, **tls)

    def dial(self, *, handshake: bool = True) -> socket.socket:
        stream = socket.create_connection(("127.0.0.1", self.port), timeout=HANG_S)
        return self.context.wrap_socket(stream, server_hostname="localhost") if self.context and handshake else stream

    def is_idle(self) -> bool:
        """Return True if no connection but that of `store` is left."""
        if self.metrics_port is None:
            return self.store.info("clients")["connected_clients"] == 1
        metrics = get(self.metrics_port, "/metrics")[1]
        return "proxy_clients 1.0" in metrics and "proxy_buffered_bytes 0.0" in metrics


def start_node(stack: ExitStack, certificates, authority) -> Target:
    """Start a node without the relay of `LocalCluster`, which would hide resets."""
    (port,), process = free_ports(1), NodeProcess(certificates.with_name("node"))
    stack.callback(process.close)
    (password_file := certificates.with_name("password")).write_text(PASSWORD)
    options = ("--address", f"127.0.0.1:{port}", "--password-file", str(password_file))
    tls = ("--tls", str(certificates)) if authority else ()
    process.spawn((*process.program, "start", str(certificates.with_name("node")), *options, *tls), child_environment())
    wait_until(lambda: "leader" in process.output.lower() or not process.is_running)
    return Target(port, lambda: process.output, authority)


@pytest.fixture(scope="module", params=["node", "node with TLS", "proxy", "proxy with TLS"])
def target(request, tmp_path_factory):
    folder = Authority().directory(tmp_path_factory.mktemp("tls") / "tls", names=("localhost", "127.0.0.1"))
    authority = folder / "authority.pem" if "TLS" in request.param else None
    with ExitStack() as stack:
        if request.param.startswith("node"):
            target = start_node(stack, folder, authority)
        else:
            cluster, (port,) = stack.enter_context(LocalCluster(1, password=PASSWORD)), free_ports(1)
            options = ("--metrics", f"127.0.0.1:{port}", *(("--listen-tls", str(folder)) if authority else ()))
            proxy = stack.enter_context(LocalProxy(cluster.addresses, options))
            target = Target(proxy.port, lambda: proxy.log, authority, port)
        with target.store:
            target.store.set("page", "x" * 100_000)
            yield target


def reset(stream: socket.socket) -> None:
    stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def half_close(stream: socket.socket) -> None:
    socket.socket.shutdown(stream, socket.SHUT_WR)


def close_notify(stream: socket.socket) -> None:
    if isinstance(stream, ssl.SSLSocket) and stream.version():  # None once both sides have ended TLS
        stream.setblocking(False)
        stream.unwrap()


def corrupt(stream: socket.socket) -> None:
    socket.socket.send(stream, b"\x17\x03\x03\x00\x20" + bytes(32))


def conversation(random: Random) -> bytes:
    pieces = (
        *(b"PING\r\n", b"INCR hostile\r\n", b"GET page\r\n" * 100, b"BLPOP nothing 0\r\n", b"SUBSCRIBE news\r\n"),
        *(b"MULTI\r\n", b"QUIT\r\n", b"*2\r\n$3\r\nGET\r\n$900\r\npart", b"*1\r\n$x\r\n", b"a\n" * 20, b"\0"),
        *(b"POST / HTTP/1.1\r\n", b"\x16\x03\x01\x02\x00\x01", random.randbytes(random.randrange(1, 300))),
    )
    return b"".join((LOGIN * (random.random() < 0.7), *random.choices(pieces, k=random.randrange(4))))


def test_clients_that_reset_half_close_or_send_garbage_harm_no_other_and_leave_nothing_behind(target) -> None:
    random, connection, before = Random(1), target.store.client_id(), int(target.store.get("count") or 0)
    for count in range(1, sized(1000) + 1):
        with suppress(OSError), target.dial(handshake=random.random() < 0.8) as stream:
            stream.sendall(conversation(random))
            for step in random.choices((reset, half_close, close_notify, corrupt, None), k=random.randrange(3)):
                if step is None:
                    target.store.ping()  # lets the other connection make progress
                else:
                    step(stream)
        assert target.store.incr("count") == before + count
    wait_until(target.is_idle)
    assert (target.store.client_id(), "unexpected" in target.log()) == (connection, False), target.log()


@pytest.mark.sweep
def test_long_pipeline_that_is_sent_whole_before_any_read_gets_all_replies_in_order(target) -> None:
    """It has more requests and replies than fit into the buffers of the sockets and the queue of parsed requests."""
    words = [b"$200\r\n%0200d\r\n" % number for number in range(150_000)]
    expected = b"+OK\r\n" + (b"$100000\r\n" + b"x" * 100_000 + b"\r\n") * 300 + b"".join(words)
    with target.dial() as stream, stream.makefile("rb") as replies:
        stream.sendall(LOGIN + b"GET page\r\n" * 300 + b"".join(b"*2\r\n$4\r\nECHO\r\n" + word for word in words))
        is_right = replies.read(len(expected)) == expected
    assert is_right
    wait_until(target.is_idle)


@pytest.mark.parametrize("target", ["node", "node with TLS"], indirect=True)
def test_node_disconnects_a_client_without_a_login_that_sends_without_reading(target) -> None:
    with target.dial() as stream, pytest.raises((ConnectionError, ssl.SSLError)):
        stream.sendall((b"a" + b" b" * 1000 + b"\n") * 30_000)
    wait_until(lambda: "have not logged in" in target.log())
    assert target.store.ping()


def test_login_followed_by_a_large_pipeline_in_one_write_is_served(target) -> None:
    with target.dial() as stream, stream.makefile("rb") as replies:
        stream.sendall(LOGIN + b"SET a 1\r\n" * 10_000 + b"QUIT\r\n")
        assert replies.read(5 * 10_002) == b"+OK\r\n" * 10_002
