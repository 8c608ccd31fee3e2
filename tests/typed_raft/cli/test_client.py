"""Errors of the CLI's client when a node cannot be queried."""

import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import describe_tls_error
from server.bootstrap.responder import LOADING
from tests.server.certificates import Authority
from tests.server.stage import address_of
from typed_raft.admin.membership import raft_command
from typed_raft.admin.node_client import Access, AccessError, NodeClient, tls_context


@contextmanager
def answering(answer: bytes) -> Iterator[HostPort]:
    """A server that sends a fixed reply to its first connection."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def run() -> None:
            stream, _ = server.accept()
            with stream:
                stream.recv(10_000)
                stream.sendall(answer)
                with suppress(OSError):
                    stream.shutdown(socket.SHUT_WR)
                    stream.recv(10_000)

        thread = threading.Thread(target=run)
        thread.start()
        yield address_of(server)
        thread.join()


def test_plaintext_client_of_a_tls_node_is_told_to_use_tls() -> None:
    with (
        answering(b"-ERR this node speaks TLS only\r\n") as address,
        closing(NodeClient(address, Access())) as asking,
        pytest.raises(ClusterError, match=r"requires TLS: use --tls with the cluster's authority\.pem\."),
    ):
        asking.ask("INFO")


def test_cli_reports_a_server_with_another_protocol_as_not_a_node() -> None:
    """For example, a node's metrics endpoint."""
    with (
        answering(b"HTTP/1.1 400 Bad Request\r\n\r\n") as address,
        closing(NodeClient(address, Access())) as asking,
        pytest.raises(ClusterError, match=r"does not speak the Redis protocol"),
    ):
        asking.ask("INFO")


def test_cli_reports_loading_reply_as_node_not_ready() -> None:
    with (
        answering(LOADING) as address,
        closing(NodeClient(address, Access())) as asking,
        pytest.raises(ClusterError, match=r"is not ready: this node belongs to no cluster yet\.$"),
    ):
        asking.ask("DBSIZE")


def test_cli_reports_noperm_reply_to_a_membership_change_as_permission_denied() -> None:
    refusal = b"-NOPERM this user has no permissions to run the 'raft|remove' command\r\n"
    sentence = r"Permission denied by .*:\d+: user default may not run RAFT REMOVE\.$"
    with answering(refusal) as address, pytest.raises(ClusterError, match=sentence):
        raft_command(address, Access(), "remove", "0002")


def test_tls_client_of_a_plaintext_node_is_told_to_omit_tls(tmp_path) -> None:
    access = Access(authority=Authority().directory(tmp_path / "a") / "authority.pem")
    sentence = "does not use TLS: omit --tls"
    with answering(b"-ERR unknown command\r\n") as address, pytest.raises(ClusterError, match=sentence):
        NodeClient(address, access)


def test_connection_closed_during_the_tls_handshake_can_be_retried(tmp_path) -> None:
    access = Access(authority=Authority().directory(tmp_path / "a") / "authority.pem")
    with answering(b"") as address, pytest.raises(ClusterError, match="closed the connection during") as raised:
        NodeClient(address, access)
    assert not isinstance(raised.value, AccessError)


@pytest.mark.parametrize("dialled", ["db1", "10.0.0.9"])
def test_certificate_host_name_mismatch_is_explained(dialled, tmp_path) -> None:
    files = Authority().directory(tmp_path / "a", names=("db2",))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files / "node.pem", files / "node.key")
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    server = context.wrap_bio(there, back, server_side=True)
    client = tls_context(files / "authority.pem").wrap_bio(back, there, server_hostname=dialled)

    def shake_hands() -> None:
        for side in (client, server) * 3:
            with suppress(ssl.SSLWantReadError):
                side.do_handshake()

    with pytest.raises(ssl.SSLCertVerificationError) as refused:
        shake_hands()
    assert describe_tls_error(refused.value) == "its certificate does not match the host name or address"


@pytest.mark.parametrize(("name", "sentence"), [("no", "Cannot read .*no: no such"), ("x", "x contains no cert")])
def test_unusable_ca_file_is_named_in_the_error(name, sentence, tmp_path) -> None:
    (tmp_path / "x").write_text("x")
    with pytest.raises(ClusterError, match=sentence):
        NodeClient(HostPort(host="127.0.0.1", port=1), Access(authority=tmp_path / name))
