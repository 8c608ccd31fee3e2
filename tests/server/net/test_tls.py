"""With TLS, nodes present certificates of one CA to each other, and clients need none."""

import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from unittest.mock import Mock

import pytest

from messages.ids import NOBODY, Term
from messages.kvstore.gateway import Disconnected, Received
from messages.wire import LeaderCheck
from protocol.net import tls
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import TLS_FIRST_BYTE, LinkRequest, PeerInfo, Refusal, exchange_hello
from protocol.net.tls import tls_from
from server.peers import outbound
from server.peers.dialer import CertificateError, dial
from tests.protocol.net.tls_pair import A, B, pair
from tests.server.bootstrap.initial_members import InitialMembers
from tests.server.certificates import DAY, Authority
from tests.server.stage import CURRENT, Node, Stage, address_of, identity, listening
from typed_raft.admin.node_client import tls_context

SMALL = LeaderCheck(src=A, dst=B, leader=NOBODY, term=Term(1))


@pytest.fixture
def authority() -> Authority:
    return Authority()


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outbound, "OUTAGE_LOG_DELAY_S", 0)


def test_nodes_with_certificates_of_one_ca_connect(stage: Stage, authority: Authority, tmp_path: Path) -> None:
    one, two = pair(stage, *(tls_from(authority.directory(tmp_path / name)) for name in ("a", "b")))
    stage.until(lambda: len(one.audit.events("link.up") + two.audit.events("link.up")) == 4)
    one.network.send(SMALL)
    stage.until(two.payloads)
    assert len(two.payloads()) == 1


def test_node_with_another_ca_is_refused_on_both_sides(stage: Stage, authority: Authority, tmp_path: Path) -> None:
    other = Authority("other")
    one, two = pair(stage, tls_from(authority.directory(tmp_path / "a")), tls_from(other.directory(tmp_path / "b")))
    wrong = "its certificate was not issued by the CA in authority.pem"
    stage.until(lambda: all(any(wrong in said for said in node.said) for node in (one, two)))
    assert one.audit.events("link.up") == two.audit.events("link.up") == []


@pytest.mark.parametrize(
    ("since", "until", "here", "there"),
    [
        (
            2 * DAY,
            -DAY,
            "its certificate has expired according to this machine's clock",
            "this node's certificate has expired",
        ),
        (
            -DAY,
            2 * DAY,
            "its certificate is not valid yet according to this machine's clock",
            "check its host names and validity period",
        ),
    ],
)
def test_certificate_outside_its_validity_is_refused_on_both_sides(
    stage: Stage,
    authority: Authority,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    since: timedelta,
    until: timedelta,
    here: str,
    there: str,
) -> None:
    """As when a node runs for longer than its certificate lasts, or its clock is wrong."""
    monkeypatch.setattr(tls, "_handshake_with_self", lambda *_: None)
    late = tls_from(authority.directory(tmp_path / "b", since, until))
    one, two = pair(stage, tls_from(authority.directory(tmp_path / "a")), late)
    stage.until(lambda: any(here in said for said in one.said) and any(there in said for said in two.said))
    assert one.audit.events("link.up") == two.audit.events("link.up") == []


def test_tls_and_plaintext_nodes_both_log_the_mismatch(stage: Stage, authority: Authority, tmp_path: Path) -> None:
    safe, in_clear = pair(stage, tls_from(authority.directory(tmp_path / "a")), None)
    stage.until(lambda: len(safe.said) >= 2 and len(in_clear.said) >= 2)
    assert any(": the peer does not use TLS, but this node requires it" in said for said in safe.said)
    assert any("the peer does not use TLS, but this node requires it; start all" in said for said in safe.said)
    assert any("refused the connection: this node speaks TLS only" in said for said in in_clear.said)
    assert any("the peer uses TLS, but this node was started without --tls" in said for said in in_clear.said)


@pytest.fixture
def safe(stage: Stage, authority: Authority, tmp_path: Path) -> Node:
    bound = listening()
    who = identity(A, {A: address_of(bound), B: address_of(bound)})
    return stage.add(Node(who, bound, tls=tls_from(authority.directory(tmp_path / "a"))))


def client(stage: Stage, node: Node, authority: Path) -> ssl.SSLSocket:
    """Connect a client that trusts the CA and has no certificate."""
    context = ssl.create_default_context(cafile=authority / "authority.pem")
    context.check_hostname = False
    stream = socket.create_connection(node.bound.getsockname(), timeout=30)
    with ThreadPoolExecutor(1) as thread:
        safe = thread.submit(context.wrap_socket, stream)
        stage.until(safe.done)
    return stage.enter_context(safe.result())


def test_tls_client_needs_no_certificate(stage: Stage, safe: Node, tmp_path: Path) -> None:
    stream = client(stage, safe, tmp_path / "a")
    stream.sendall(b"PING\r\n")
    stage.until(safe.events)
    connections = safe.network.connections
    answer = bytes(range(256)) * 40_000
    connections.send(1, answer)
    connections.send(1, b"+PONG\r\n")
    connections.close(1)
    with ThreadPoolExecutor(1) as thread:
        read = thread.submit(lambda: b"".join(iter(lambda: stream.recv(100_000), b"")))
        stage.until(read.done)
    assert read.result() == answer + b"+PONG\r\n"


def test_peer_without_a_certificate_is_refused(stage: Stage, safe: Node, tmp_path: Path) -> None:
    me = PeerInfo(cluster="c1", node=B, disk="disk of 0002", process="p", address="db2:7001", **CURRENT)
    stream = client(stage, safe, tmp_path / "a")
    with ThreadPoolExecutor(1) as thread:
        reply = thread.submit(exchange_hello, stream, LinkRequest(sender=me, to=A, lane="urgent"))
        stage.until(reply.done)
    assert reply.result() == Refusal(reason="nodes must present a certificate, but the peer presented none")


def test_plaintext_client_of_a_tls_node_gets_an_error_reply(stage: Stage, safe: Node) -> None:
    with socket.create_connection(safe.bound.getsockname()) as stream:
        stream.sendall(b"PING\r\n")
        stage.until(lambda: safe.said)
        assert stream.recv(100) == b"-ERR this node speaks TLS only\r\n"


def test_cluster_bootstraps_over_tls(authority: Authority, tmp_path: Path) -> None:
    with InitialMembers(tmp_path, 2, tls_from(authority.directory(tmp_path / "tls"))) as two:
        one, other = two.results(two.start(0), two.start(1))
        assert one.cluster == other.cluster


def test_certificate_of_another_ca_with_the_same_name_is_refused(authority: Authority, tmp_path: Path) -> None:
    """The certificate looks right, but another CA of the same name signed it."""
    directory = authority.directory(tmp_path / "a")
    (directory / "authority.pem").write_bytes((Authority().directory(tmp_path / "b") / "authority.pem").read_bytes())
    with pytest.raises(ClusterError, match=r"node\.pem: this certificate "):
        tls_from(directory)


@pytest.mark.parametrize(
    ("since", "until", "sentence"),
    [
        (2 * DAY, -DAY, "this certificate has expired"),
        (-DAY, 2 * DAY, "this certificate is not valid yet"),
    ],
)
def test_certificate_outside_its_validity_is_refused_at_startup(
    authority: Authority, tmp_path: Path, since: timedelta, until: timedelta, sentence: str
) -> None:
    with pytest.raises(ClusterError, match=sentence):
        tls_from(authority.directory(tmp_path / "a", since, until))


@pytest.mark.parametrize(
    ("file", "other", "sentence"),
    [
        ("node.key", None, "Cannot read .*node.key: no such file or directory."),
        ("node.key", "node.key", "node.key does not match .*node.pem."),
        ("authority.pem", "node.key", "authority.pem contains no certificate."),
        ("node.pem", "node.key", "has no valid certificate in node.pem, or no valid key in node.key."),
    ],
)
def test_missing_or_mismatched_tls_file_is_named_in_the_error(
    authority: Authority, tmp_path: Path, file: str, other: str | None, sentence: str
) -> None:
    directory, foreign = authority.directory(tmp_path / "a"), authority.directory(tmp_path / "b")
    (directory / file).unlink()
    if other is not None:
        (directory / file).write_bytes((foreign / other).read_bytes())
    with pytest.raises(ClusterError, match=sentence):
        tls_from(directory)


@pytest.mark.parametrize(
    ("convert", "sentence"),
    [
        (ssl.PEM_cert_to_DER_cert, "is in DER format"),
        (lambda pem: pem.encode("utf-16"), "is UTF-16 or UTF-32 text"),
        (lambda pem: (pem.rstrip() + pem).encode(), "each certificate must begin a new line"),
        (lambda pem: pem[:200].encode(), "is damaged or cut off"),
    ],
)
def test_node_and_commands_name_the_defect_of_a_ca_file(authority: Authority, tmp_path, convert, sentence) -> None:
    path = authority.directory(tmp_path / "a") / "authority.pem"
    path.write_bytes(convert(path.read_text()))
    with pytest.raises(ClusterError, match=sentence):
        tls_from(path.parent)
    with pytest.raises(ClusterError, match=sentence):
        tls_context(path)


@pytest.mark.parametrize("how", ["close_notify", "tcp"])
def test_tls_replies_are_sent_after_a_half_close(how: str, stage: Stage, safe: Node, tmp_path: Path) -> None:
    stream = client(stage, safe, tmp_path / "a")
    stream.sendall(b"PING\r\n")
    if how == "tcp":
        socket.socket.shutdown(stream, socket.SHUT_WR)  # SSLSocket.shutdown would drop the TLS state
    else:
        stream.setblocking(False)
        with pytest.raises(ssl.SSLWantReadError):
            stream.unwrap()
        stream.setblocking(True)
    stage.until(lambda: Disconnected(connection=1, half_closed=True) in safe.events())
    safe.network.connections.send(1, b"+PONG\r\n")
    safe.network.connections.close(1)
    assert stream.recv(100) == b"+PONG\r\n"


def test_connection_reset_before_the_tls_handshake_does_not_end_the_handshake_thread(
    stage: Stage, safe: Node, tmp_path: Path
) -> None:
    with socket.create_connection(safe.bound.getsockname()) as early:
        early.sendall(bytes([TLS_FIRST_BYTE]))
        early.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client(stage, safe, tmp_path / "a").sendall(b"PING\r\n")
    stage.until(safe.events)


def test_short_records_of_a_multiplexed_connection_are_read_together(
    stage: Stage, authority: Authority, tmp_path: Path
) -> None:
    """A proxy sends each client's request as a TLS record of its own, and a read returns only one record."""
    directory, bound = authority.directory(tmp_path / "a"), listening()
    node = stage.add(Node(identity(A, {A: address_of(bound)}), bound, tls=tls_from(directory)))
    node.network.connections.is_multiplexed = lambda _: True
    node.network.start()
    context = ssl.create_default_context(cafile=directory / "authority.pem")
    context.check_hostname = False
    with ThreadPoolExecutor(1) as thread:
        connecting = thread.submit(context.wrap_socket, socket.create_connection(bound.getsockname()))
        stage.until(connecting.done)
    carrier, requests = stage.enter_context(connecting.result()), [b"GET %d\r\n" % number for number in range(500)]
    carrier.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for request in requests:
        carrier.sendall(request)
    carrier.shutdown(socket.SHUT_WR)
    stage.until(lambda: any(isinstance(event, Disconnected) for event in node.events()))
    assert b"".join(event.data for event in node.events() if isinstance(event, Received)) == b"".join(requests)
    assert len(node.gateway.told) < len(requests) / 10


@pytest.mark.parametrize(
    ("kind", "reason", "expected"),
    [
        (ssl.SSLCertVerificationError, "CERTIFICATE_VERIFY_FAILED", CertificateError),
        (ssl.SSLError, "TLSV1_ALERT_UNKNOWN_CA", CertificateError),
        (ssl.SSLError, "UNEXPECTED_EOF_WHILE_READING", ClusterError),
    ],
)
def test_dial_tells_a_rejected_certificate_from_other_failures(kind, reason, expected) -> None:
    error = kind("certificate")
    error.reason, error.verify_code, error.verify_message = reason, 10, ""
    with socket.create_server(("127.0.0.1", 0)) as server, pytest.raises(ClusterError) as raised:
        dial(HostPort(host="127.0.0.1", port=server.getsockname()[1]), Mock(), Mock(**{"dial.side_effect": error}))
    assert raised.type is expected
