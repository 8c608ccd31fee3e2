"""A running node presents new certificates, self-managed or external."""

import os
import socket
import ssl
from contextlib import suppress
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

from protocol.net.address import HostPort
from protocol.net.cert_renewal import CertificateReloader
from protocol.net.errors import ClusterError
from protocol.net.tls import Tls, tls_from
from tests.server.certificates import Authority
from tests.server.secured import Secured, credentials, meanwhile
from tests.server.stage import Stage, names

A, B = names(2)


def visit(stage: Stage, cluster: Secured) -> ssl.SSLSocket:
    """A client of the first node."""
    context = ssl.create_default_context(cafile=cluster.credentials[A].folder / "authority.pem")
    place = cluster.members[A]

    def dial() -> ssl.SSLSocket:
        return context.wrap_socket(socket.create_connection((place.host, place.port)), server_hostname="127.0.0.1")

    return stage.enter_context(meanwhile(stage, dial))


def test_new_clients_see_a_renewed_certificate_and_old_ones_stay_connected(stage: Stage, tmp_path: Path) -> None:
    cluster = Secured(stage, tmp_path, 2)
    made, said = cluster.credentials[A], []
    moved = HostPort(host="db9", port=7001)
    reloader = CertificateReloader(made.folder, cluster.tls[A], said.append, lambda: made.renew(moved))
    before = visit(stage, cluster)
    reloader.check()
    reloader.check()
    after = visit(stage, cluster)
    assert said == [f"Reloaded {made.folder / 'node.pem'}: new connections use the new certificate."]
    assert before.getpeercert()["serialNumber"] != after.getpeercert()["serialNumber"]
    assert ("DNS", "db9") in after.getpeercert()["subjectAltName"]
    before.sendall(b"PING\r\n")
    stage.until(cluster.nodes[A].events)


def test_peers_connect_with_renewed_certificates(stage: Stage, tmp_path: Path) -> None:
    cluster = Secured(stage, tmp_path, 2)
    for name, made in cluster.credentials.items():
        made.renew(HostPort(host="db9", port=7001))
        cluster.tls[name].reload()
    one, two = cluster.nodes.values()
    one.network.start()
    two.network.start()
    stage.until(lambda: len(one.audit.events("link.up") + two.audit.events("link.up")) == 4)


@pytest.fixture
def files(tmp_path: Path) -> Path:
    return Authority().directory(tmp_path / "tls")


def test_replaced_external_certificate_files_are_reloaded(files: Path, tmp_path: Path) -> None:
    said: list[str] = []
    tls = tls_from(files)
    reloader, accepting = CertificateReloader(files, tls, said.append), tls.accepting
    other = Authority().directory(tmp_path / "other")
    reloader.check()
    assert said == []
    (files / "node.key").write_bytes((other / "node.key").read_bytes())
    reloader.check()
    assert said == [], "the replacement may not be complete yet"
    reloader.check()
    reloader.check()
    wrong = f"{files / 'node.key'} does not match {files / 'node.pem'}."
    assert said == [f"{wrong} The previous certificate stays in use."]
    for name in ("authority.pem", "node.pem"):
        (files / name).write_bytes((other / name).read_bytes())
    reloader.check()
    assert said[1:] == [f"Reloaded {files / 'node.pem'}: new connections use the new certificate."]
    assert tls.accepting is accepting, "the existing context presents the new certificate"
    assert shown(tls) == ssl.PEM_cert_to_DER_cert((other / "node.pem").read_text("ascii"))


def shown(tls: Tls) -> bytes | None:
    """Return the certificate that a new client sees."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client, server = context.wrap_bio(down, up), tls.accepting.wrap_bio(up, down, server_side=True)
    for side in (client, server):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    client.do_handshake()
    return client.getpeercert(binary_form=True)


def encrypt(key: Path) -> bytes:
    """Put a passphrase on a key file, and return its earlier content."""
    plain = key.read_bytes()
    encryption = serialization.BestAvailableEncryption(b"passphrase")
    found = serialization.load_pem_private_key(plain, None)
    key.write_bytes(found.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption))
    return plain


def test_encrypted_tls_key_is_named_in_the_error_at_startup(files: Path) -> None:
    encrypt(files / "node.key")
    with pytest.raises(ClusterError, match=r"node\.key: the key is encrypted"):
        tls_from(files)


@pytest.mark.parametrize("name", ["node.key", "authority.key"])
def test_encrypted_key_is_named_in_the_error_when_a_certificate_is_signed(name: str, tmp_path: Path) -> None:
    made = credentials(tmp_path / "secure")
    encrypt(made.folder / name)
    with pytest.raises(ClusterError, match=f"Cannot use .*{name}: the key is encrypted"):
        made.renew(HostPort(host="db9", port=7001))


def test_certificate_reloading_continues_after_an_encrypted_key(files: Path) -> None:
    said: list[str] = []
    reloader = CertificateReloader(files, tls_from(files), said.append)
    plain = encrypt(files / "node.key")
    os.utime(files / "node.key", (1, 1))
    reloader.check()
    reloader.check()
    (files / "node.key").write_bytes(plain)
    os.utime(files / "node.key", (2, 2))
    reloader.check()
    assert [message.event for message in said] == ["certificate.reload_failed", "certificate.reloaded"]
    assert "node.key: the key is encrypted" in said[0]


def test_damaged_key_is_a_fault_until_it_is_restored(files: Path) -> None:
    tls, key = tls_from(files), files / "node.key"
    reloader, intact = CertificateReloader(files, tls, lambda _: None), key.read_bytes()
    for content, is_fault in ((bytes(len(intact)), False), (bytes(len(intact)), True), (intact, False)):
        key.write_bytes(content)
        reloader.check()
        assert ("node.key" in tls.fault) == is_fault


def test_unexpected_error_at_certificate_renewal_is_logged_and_not_raised(files: Path) -> None:
    said: list[str] = []
    reloader = CertificateReloader(files, tls_from(files), said.append, lambda: 1 / 0)
    reloader.check()
    reloader.check()
    assert ["ZeroDivisionError" in message for message in said] == [True]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_session_from_before_a_ca_rotation_does_not_resume(files: Path, tmp_path: Path, version) -> None:
    tls, context = tls_from(files), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    context.load_cert_chain(files / "node.pem", files / "node.key")
    accepting = tls.accepting

    def connect(session: ssl.SSLSession | None) -> ssl.SSLObject:
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = context.wrap_bio(down, up, session=session)
        for side in (client, accepting.wrap_bio(up, down, server_side=True)) * 3:
            with suppress(ssl.SSLWantReadError):
                side.read()
        return client

    first, second = connect(None), connect(None)
    assert connect(first.session).session_reused
    for path in Authority("new").directory(tmp_path / "new").iterdir():
        path.replace(files / path.name)
    tls.reload()
    with pytest.raises(ssl.SSLCertVerificationError):
        connect(second.session)


def test_half_written_ca_file_changes_no_certificate_of_a_secure_node(stage: Stage, tmp_path: Path) -> None:
    cluster = Secured(stage, tmp_path, 1)
    made, tls = cluster.credentials[A], cluster.tls[A]
    reloader = CertificateReloader(made.folder, tls, lambda _: None, lambda: made.renew(cluster.members[A]))
    reloader.check()
    file, before = made.folder / "authority.pem", shown(tls)
    whole, new = file.read_bytes(), (Authority("new").directory(tmp_path / "new") / "authority.pem").read_bytes()
    for content in (b"", whole[:200], whole + new[:200], new, whole + new):
        file.write_bytes(content)
        reloader.check()
        assert shown(tls) == before
