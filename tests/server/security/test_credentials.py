"""Self-managed certificates: keys, client trust and renewal."""

import ssl
import stat
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import CERTIFICATE, tls_from
from server.security import ca
from server.security.ca import disk_of, new_authority, new_key, owner_of, proof_of, verify_proof
from server.security.credentials import Credentials
from tests.server.secured import LASTS, credentials

HERE = HostPort(host="db1", port=7001)


class Calendar(datetime):
    """A date that the test can shift."""

    later = timedelta()

    @classmethod
    def now(cls, tz=None) -> datetime:
        return datetime.now(tz) + cls.later


@pytest.fixture
def calendar(monkeypatch: pytest.MonkeyPatch) -> type[Calendar]:
    monkeypatch.setattr(ca, "datetime", Calendar)
    monkeypatch.setattr(Calendar, "later", timedelta())
    return Calendar


def shown(made: Credentials) -> bytes:
    return ssl.PEM_cert_to_DER_cert((made.folder / CERTIFICATE).read_text("ascii"))


def test_disk_id_derives_from_the_node_key_and_is_in_its_certificate(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    assert owner_of(shown(made)) == made.disk == disk_of((made.folder / "node.key").read_bytes())
    assert verify_proof(made.proof) == made.disk


@pytest.mark.parametrize("certificate", [b"", b"0\x80", b"0\x03\x02\x01\x01", b"no certificate"])
def test_unparsable_peer_certificate_raises_cluster_error(certificate: bytes) -> None:
    with pytest.raises(ClusterError, match=r"^cannot parse the peer's certificate$"):
        owner_of(certificate)


def test_forged_proof_of_key_possession_is_rejected() -> None:
    mine, other = proof_of(new_key()).splitlines(), proof_of(new_key()).splitlines()
    for forged in ("", "no request", "\n".join([*mine[:-2], *other[-2:]])):
        with pytest.raises(ClusterError, match=r"^invalid proof of key possession$"):
            verify_proof(forged)


@pytest.mark.parametrize("host", ["db1", "localhost", "127.0.0.1", "::1", "db1.example", "10.0.0.1"])
def test_certificate_passes_strict_verification_for_each_node_name(tmp_path: Path, host: str) -> None:
    made = Credentials(tmp_path / "tls", LASTS, ("db1.example", "10.0.0.1"))
    made.ensure_key()
    made.create_secrets(None)
    made.renew(HERE)
    context = ssl.create_default_context(cafile=made.folder / "authority.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = context.wrap_bio(down, up, server_hostname=host)
    server = tls_from(made.folder).accepting.wrap_bio(up, down, server_side=True)
    for side in (client, server):
        with pytest.raises(ssl.SSLWantReadError):
            side.do_handshake()
    client.do_handshake()
    assert client.getpeercert()["issuer"] == ((("commonName", "Typed Raft"),),)


def test_a_certificate_is_renewed_when_a_third_of_its_time_is_left(
    tmp_path: Path, calendar: type[Calendar], monkeypatch: pytest.MonkeyPatch
) -> None:
    made = credentials(tmp_path / "tls")
    before = shown(made)
    made.renew(HERE)
    assert not made.renew(HERE)
    monkeypatch.setattr(calendar, "later", LASTS * 0.65)
    assert not made.renew(HERE)
    monkeypatch.setattr(calendar, "later", LASTS * 0.67)
    assert made.renew(HERE)
    assert shown(made) != before
    assert owner_of(shown(made)) == made.disk


def test_expired_certificate_is_renewed_at_startup(
    tmp_path: Path, calendar: type[Calendar], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(calendar, "later", timedelta(days=-3 * 365))
    made = credentials(tmp_path / "tls")
    with pytest.raises(ClusterError, match="this certificate has expired"):
        tls_from(made.folder)
    monkeypatch.setattr(calendar, "later", timedelta())
    assert made.renew(HERE)
    tls_from(made.folder)


def test_a_node_that_moves_gets_a_certificate_for_its_new_address(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    made.renew(HERE)
    assert made.renew(HostPort(host="db9", port=7001))
    assert b"db9" in shown(made)


def test_secret_files_are_readable_only_by_their_owner(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) & 0o077 for path in made.folder.iterdir()}
    assert {name for name, others in modes.items() if not others} == {"authority.key", "node.key", "password"}
    assert len(modes) == 5


def test_removed_node_discards_cluster_secrets_and_can_still_start(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    made.discard_secrets()
    assert made.password != b"open sesame"
    with pytest.raises(ClusterError, match=r"Cannot read .*authority\.key"):
        _ = made.cluster_secrets
    assert not made.renew(HostPort(host="db9", port=7001))
    tls_from(made.folder, owner_of)


@pytest.mark.parametrize("content", [b"", b"\n"])
def test_empty_password_file_is_an_error(tmp_path: Path, content: bytes) -> None:
    """A full disk can leave the file empty when it is replaced."""
    made = credentials(tmp_path / "tls")
    (made.folder / "password").write_bytes(content)
    with pytest.raises(ClusterError, match=r"password is empty; it must contain the password\.$"):
        _ = made.password


def test_ca_key_that_does_not_match_the_ca_certificate_is_reported(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    (made.folder / "authority.pem").write_bytes(new_authority(new_key()))
    with pytest.raises(
        ClusterError, match=r"authority\.key: it does not match the first certificate in authority\.pem"
    ):
        made.renew(HERE)


@pytest.mark.parametrize(
    ("name", "sentence"),
    [
        ("node.key", "node.key: it contains no valid elliptic-curve private key."),
        ("authority.key", "authority.key: it contains no valid elliptic-curve private key."),
        ("authority.pem", "authority.pem: it contains no certificate."),
    ],
)
def test_damaged_credential_file_is_named_in_the_error(tmp_path: Path, name: str, sentence: str) -> None:
    made = credentials(tmp_path / "tls")
    (made.folder / name).write_text("-----BEGIN PRIVATE KEY-----\nno\n-----END PRIVATE KEY-----\n")
    with pytest.raises(ClusterError) as refused:
        _ = made.disk, made.fingerprint, made.renew(HERE)
    assert str(refused.value) == f"Cannot use {made.folder}/{sentence}"


def test_ca_can_be_rotated_while_clients_trust_both(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    old = (made.folder / "authority.pem").read_bytes()
    key = new_key()
    (made.folder / "authority.pem").write_bytes(old + new_authority(key))
    assert not made.renew(HostPort(host="127.0.0.1", port=7001))
    (made.folder / "authority.key").write_bytes(key)
    (made.folder / "authority.pem").write_bytes(new_authority(key) + old)
    assert made.renew(HERE)
    tls_from(made.folder, owner_of)
