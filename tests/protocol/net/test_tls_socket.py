"""A broken TLS connection does not break another one of the same thread. It would with OpenSSL 3.4 and later."""

import select
import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from protocol.net.tls import TlsFiles, _context
from tests.server.certificates import Authority

HANG_S = 60


@pytest.fixture
def connect(tmp_path):
    """A function that returns a node's non-blocking end of a new connection, and the client's end."""
    folder = Authority().directory(tmp_path / "tls")
    files = TlsFiles(authority=folder / "authority.pem", certificate=folder / "node.pem", key=folder / "node.key")
    accepting, dialing = _context(files, accepts=True), _context(files, accepts=False)

    def connect():
        plain = socket.create_connection(listener.getsockname(), HANG_S)
        client = thread.submit(dialing.wrap_socket, plain)
        ours = stack.enter_context(accepting.wrap_socket(listener.accept()[0], server_side=True))
        ours.setblocking(False)
        return ours, stack.enter_context(client.result())

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as thread, ExitStack() as stack:
        yield connect


@pytest.mark.parametrize(
    "use",
    [lambda end: end.recv(1), lambda end: end.send(b"reply"), lambda end: end.unwrap()],
    ids=["recv", "send", "unwrap"],
)
def test_reset_of_one_tls_connection_does_not_fail_a_read_of_another(connect, use) -> None:
    (healthy, its_client), (broken, resetting) = connect(), connect()
    resetting.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    resetting.close()
    assert select.select([broken], [], [], HANG_S)[0]
    with suppress(OSError):
        use(broken)
    with pytest.raises(ssl.SSLWantReadError):
        healthy.recv(1)
    its_client.sendall(b"!")
    healthy.settimeout(HANG_S)
    assert healthy.recv(1) == b"!"
