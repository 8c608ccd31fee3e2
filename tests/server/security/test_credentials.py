"""The certificates that a cluster makes itself: who has which key, whom clients trust, and when a new one is due."""

import ssl
import stat
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.tls import CERTIFICATE, tls_from
from server.security import ca
from server.security.ca import disk_of, new_authority, new_key, owner_of, proof_of, verify_proof
from server.security.credentials import Credentials
from tests.server.secured import LASTS, credentials

HERE = Address(host="db1", port=7001)


class Calendar(datetime):
    """The date, moved by as much as a test likes."""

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


def test_a_directory_is_named_after_its_key_and_its_certificate_says_so(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    assert owner_of(shown(made)) == made.disk == disk_of((made.folder / "node.key").read_bytes())
    assert verify_proof(made.proof) == made.disk


@pytest.mark.parametrize("certificate", [b"", b"0\x80", b"0\x03\x02\x01\x01", b"no certificate"])
def test_a_certificate_that_cannot_be_read_ends_no_node(certificate: bytes) -> None:
    with pytest.raises(ClusterError, match=r"^cannot parse the peer's certificate$"):
        owner_of(certificate)


def test_nobody_can_show_a_key_that_he_does_not_have() -> None:
    mine, other = proof_of(new_key()).splitlines(), proof_of(new_key()).splitlines()
    for forged in ("", "no request", "\n".join([*mine[:-2], *other[-2:]])):
        with pytest.raises(ClusterError, match=r"^invalid proof of key possession$"):
            verify_proof(forged)


@pytest.mark.parametrize("host", ["db1", "localhost", "127.0.0.1", "::1", "db1.example", "10.0.0.1"])
def test_clients_trust_a_node_under_each_of_its_names_as_strictly_as_python_can(tmp_path: Path, host: str) -> None:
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


def test_a_node_that_was_away_for_years_signs_itself_a_certificate_when_it_starts(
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
    assert made.renew(Address(host="db9", port=7001))
    assert b"db9" in shown(made)


def test_secrets_can_be_read_by_their_owner_alone(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) & 0o077 for path in made.folder.iterdir()}
    assert {name for name, others in modes.items() if not others} == {"authority.key", "node.key", "password"}
    assert len(modes) == 5


def test_who_was_removed_keeps_nothing_that_others_have_and_can_still_be_started(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    made.discard_secrets()
    assert made.password != b"open sesame"
    with pytest.raises(ClusterError, match=r"Cannot read .*authority\.key"):
        _ = made.cluster_secrets
    assert not made.renew(Address(host="db9", port=7001))
    tls_from(made.folder, owner_of)


@pytest.mark.parametrize("content", [b"", b"\n"])
def test_an_empty_file_lets_nobody_in(tmp_path: Path, content: bytes) -> None:
    """Whoever replaces it may find the disk full."""
    made = credentials(tmp_path / "tls")
    (made.folder / "password").write_bytes(content)
    with pytest.raises(ClusterError, match=r"password is empty; it must contain the password\.$"):
        _ = made.password


def test_files_of_two_authorities_are_noticed(tmp_path: Path) -> None:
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
def test_a_file_that_is_damaged_is_named(tmp_path: Path, name: str, sentence: str) -> None:
    made = credentials(tmp_path / "tls")
    (made.folder / name).write_text("-----BEGIN PRIVATE KEY-----\nno\n-----END PRIVATE KEY-----\n")
    with pytest.raises(ClusterError) as refused:
        _ = made.disk, made.fingerprint, made.renew(HERE)
    assert str(refused.value) == f"Cannot use {made.folder}/{sentence}"


def test_an_authority_takes_the_place_of_another_while_clients_trust_both(tmp_path: Path) -> None:
    made = credentials(tmp_path / "tls")
    old = (made.folder / "authority.pem").read_bytes()
    key = new_key()
    (made.folder / "authority.pem").write_bytes(old + new_authority(key))
    assert not made.renew(Address(host="127.0.0.1", port=7001))
    (made.folder / "authority.key").write_bytes(key)
    (made.folder / "authority.pem").write_bytes(new_authority(key) + old)
    assert made.renew(HERE)
    tls_from(made.folder, owner_of)
